# shellcheck shell=bash
# Finds a kubectl that is new enough, or downloads one into the build directory. That of Debian 12 is 1.20, and the tests fail with it.

KUBECTL_MINIMUM=1.32
KUBECTL_VERSION=v1.37.3
# The first release of Debian that has the minimum.
KUBECTL_DEBIAN_RELEASE=trixie

need_kubectl() { find_kubectl || die "kubectl $KUBECTL_MINIMUM or newer could not be downloaded: put one on the PATH and call again"; }

find_kubectl() {
  local file=$CARGO_TARGET_DIR/tools/bin/kubectl download
  ! is_current_kubectl kubectl || return 0
  need_downloads; install_missing
  mkdir -p "${file%/*}"
  for download in kubectl_from_debian kubectl_from_upstream; do
    if "$download" "$file.partial" && chmod +x "$file.partial" && is_current_kubectl "$file.partial"; then
      mv "$file.partial" "$file"
      hash -r
      return
    fi
  done
  return 1
}

is_current_kubectl() {
  local version
  version=$("$1" version --client --output=json 2>/dev/null | grep -oP '"gitVersion": "v\K[0-9.]+') &&
    version_at_least "$version" "$KUBECTL_MINIMUM"
}

# Unpacks the package from this machine's mirror. apt checks its signature in a directory of its own, so no root is needed.
kubectl_from_debian() (
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 2>/dev/null | sed -n 1p)
  [ -n "$mirror" ] && work=$(mktemp -d) || exit
  trap 'rm -rf "$work"' EXIT
  say "downloading kubectl of Debian $KUBECTL_DEBIAN_RELEASE"
  cd "$work" && mkdir partial || exit
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg target=Packages] $mirror $KUBECTL_DEBIAN_RELEASE main" >sources.list
  apt=(apt-get -qq -o "Dir::Etc::SourceList=$work/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$work" -o "Dir::Cache=$work"
    -o APT::Get::List-Cleanup=false -o "APT::Sandbox::User=$(id -un)")
  "${apt[@]}" update && "${apt[@]}" download kubectl && dpkg-deb --extract kubectl_*.deb files && cp files/usr/bin/kubectl "$1"
)

kubectl_from_upstream() {
  local architecture=amd64 url
  [ "$(uname -m)" = x86_64 ] || architecture=arm64
  url=https://dl.k8s.io/release/$KUBECTL_VERSION/bin/linux/$architecture/kubectl
  say "downloading $url"
  curl -fsSL --connect-timeout 20 --output "$1" "$url" &&
    sha256sum --check --quiet <<<"$(curl -fsSL --connect-timeout 20 "$url.sha256")  $1"
}
