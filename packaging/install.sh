#!/bin/sh
# Installs the tarball of Balsa into /usr/local, and starts the service or joins a cluster.
set -eu
VERSION=@VERSION@

die() { printf 'install.sh: %s\n' "$*" >&2; exit 1; }

usage() {
  cat <<'TEXT'
sh install.sh                 install Balsa and start a new cluster
sh install.sh join ARGS...    install Balsa and join a cluster, with the arguments that `balsa token create` printed
sh install.sh --no-start      only install

The tarball and SHA256SUMS are taken from this script's directory or its parent, or downloaded from $BALSA_URL.
TEXT
}

fetch() {
  if [ -n "${BALSA_URL:-}" ]; then
    curl -fsSL -o "$work/$1" "$BALSA_URL/$1"
  else
    cp "$beside/$1" "$work"
  fi
}

verify() {
  (cd "$work" && awk -v name="$1" '$2 == name' SHA256SUMS | sha256sum --check --status) ||
    die "$1 does not match SHA256SUMS. Nothing was installed; download both again"
}

install_dependencies() {
  set --
  for pair in containerd:containerd runc:runc nft:nftables ip:iproute2 conntrack:conntrack; do
    command -v "${pair%:*}" >/dev/null || set -- "$@" "${pair#*:}"
  done
  [ -e /usr/lib/cni/bridge ] || [ -e /opt/cni/bin/bridge ] || set -- "$@" containernetworking-plugins
  [ $# -gt 0 ] || return 0
  command -v apt-get >/dev/null || die "install these first (Debian's package names): $*"
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends --no-remove "$@" </dev/null
}

install_files() {
  sed -i 's,/usr/bin/,/usr/local/bin/,; s,/usr/share/,/usr/local/share/,' "$tree"/lib/systemd/system/*.service
  # A binary that is running cannot be written to, only replaced.
  cp -r --remove-destination "$tree/bin" "$tree/lib" "$tree/share" /usr/local
  [ -e /etc/balsa/config.yaml ] || install -Dm644 -t /etc/balsa "$tree/etc/balsa/config.yaml"
  # With another data directory, the operator copies the archive.
  if [ -e "$work/$images" ] && grep -qx 'data-dir: /var/lib/balsa' /etc/balsa/config.yaml; then
    [ -d /var/lib/balsa ] || mkdir -m 700 /var/lib/balsa
    install -Dm644 -t /var/lib/balsa/node/runtime/images "$work/$images"
  fi
  [ ! -d /run/systemd/system ] || systemctl daemon-reload
  /usr/local/bin/balsa upgrade --keep-running || echo "A running service may switch to this version at its next restart."
  echo "Balsa $VERSION is installed in /usr/local."
}

start() {
  if [ $# -gt 0 ]; then
    /usr/local/bin/balsa "$@" --no-start
  elif systemctl is-active --quiet balsa; then
    echo "The service keeps running its version. To switch: balsa upgrade"
    return
  fi
  systemctl enable --now balsa
  echo "Balsa is running. Next: balsa status"
}

# All work is in functions, so a download that breaks off runs nothing.
main() {
  case $* in
    "" | "join "*) [ -d /run/systemd/system ] || die "systemd is not running: use --no-start, then run balsa up or balsa join" ;;
    --no-start) ;;
    -h | --help) usage; return ;;
    *) usage >&2; die "unknown arguments. Settings go into /etc/balsa/config.yaml" ;;
  esac
  [ "$(id -u)" = 0 ] || die "run this as root"
  [ ! -e /usr/bin/balsa ] || die "/usr/bin/balsa comes from a package: install the newer .deb instead"
  umask 022
  architecture=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')
  name=balsa-$VERSION-linux-$architecture images=balsa-images-$VERSION-$architecture.tar beside=$(dirname "$0")
  [ -e "$beside/SHA256SUMS" ] || [ ! -e "$beside/bin/balsa" ] || beside=$beside/..
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  { fetch SHA256SUMS && fetch "$name.tar.gz"; } || die "put SHA256SUMS and $name.tar.gz beside this script, or set BALSA_URL"
  verify "$name.tar.gz"
  if fetch "$images" 2>/dev/null; then verify "$images"; else rm -f "$work/$images"; fi
  tar -xf "$work/$name.tar.gz" -C "$work"
  tree=$work/$name
  install_dependencies
  install_files
  [ "$*" = --no-start ] || start "$@"
}

main "$@"
