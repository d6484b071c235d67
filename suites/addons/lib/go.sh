#!/usr/bin/env bash
# Builds an add-on's programs in a copy of the conformance suite's Go module, with the same compiler flags.

export CGO_ENABLED=0 GOGC=400

# Prints the path and version of each library of the conformance suite.
shared_libraries() {
  go mod edit -json "$SUITE/../conformance/go.mod" | jq -r '.Require[] | "\(.Path) \(.Version)"'
}

# module PATH@VERSION [REGEX]: enters a new Go module that requires this one. Shared libraries keep the conformance
# suite's versions, so Go's build cache already has them. Those that match REGEX get the version that the add-on asks for.
module() {
  local folder=$WORK/modules/${1//[\/@]/-}
  rm -rf "$folder"
  mkdir -p "$folder"
  cd "$folder" || return
  cp "$SUITE"/../conformance/go.{mod,sum} .
  shared_libraries | grep -vE "^k8s.io/.* v0\.(0\.0|3.*)$|${2:-^$}" | awk '{ print "-replace=" $1 "=" $1 "@" $2 }' |
    xargs go mod edit -require="$1"
}

# pin PATH@VERSION...: uses these versions, whichever the add-on asks for.
pin() {
  local library
  for library; do go mod edit -replace "${library%@*}=$library"; done
}

# reuse_cache PACKAGE...: saves minutes if the packages ask for newer shared libraries. Go's cache key has the version that
# was asked for, even of a replaced module, so this excludes the other versions.
reuse_cache() {
  go list -mod=mod -deps "$@" >/dev/null
  go mod graph | awk '
    NR == FNR { if ($1 !~ /^k8s.io/ || $2 !~ /^v0\.(0\.0$|3)/) { ours[$1] = $2; print "-require=" $1 "@" $2 }; next }
    { split($2, asked, "@"); if (asked[1] in ours && ours[asked[1]] != asked[2]) print "-exclude=" $2 }
  ' <(shared_libraries) - | sort -u | xargs go mod edit
}

# sources PATH@VERSION: downloads a module and prints its folder.
sources() {
  (cd / && go mod download "$1" && go list -m -f '{{.Dir}}' "$1")
}

# program NAME PACKAGE [FLAG...]: builds $WORK/bin/NAME. The add-on's own code is not optimized, which compiles faster.
program() {
  local flags
  mapfile -t flags < <({ echo std; shared_libraries; } | awk '{ print "-gcflags=" $1 ($2 ? "/...=" : "=") }')
  go build -mod=mod -trimpath -ldflags '-s -w' -gcflags='all=-N -l -dwarf=false' "${flags[@]}" "${@:3}" -o "$WORK/bin/$1" "$2"
}

# The distribution's kubectl may be too old for the add-ons' kustomizations.
build_kubectl() {
  [ -x "$WORK/bin/kubectl" ] || go -C "$SUITE/../conformance" build -trimpath -ldflags '-s -w' -o "$WORK/bin/kubectl" k8s.io/kubernetes/cmd/kubectl
}

build_helm() {
  module helm.sh/helm/v4@v4.2.4
  program helm helm.sh/helm/v4/cmd/helm
}
