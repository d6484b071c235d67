# shellcheck shell=bash
# ./dev up and ./dev down.

SIMULATED_NODES=3
DEFAULT_DATA_DIR=/var/lib/balsa
# The file that up.env names is for the other subcommands.
[ "${BALSA_CONFIG:-}" != "$CARGO_TARGET_DIR/up.yaml" ] || unset BALSA_CONFIG
CONFIG_FILE=${BALSA_CONFIG:-/etc/balsa/config.yaml}
# Names the data directory of the last cluster that started.
LAST_DATA_DIR=$CARGO_TARGET_DIR/up.data-dir
# Names that of the last ./dev up, which may have failed. It is empty after simulated nodes.
LAST_ATTEMPT=$CARGO_TARGET_DIR/up.attempt
# In a data directory, it proves that ./dev up created the cluster. A wipe removes it with its folder.
MARKER=node/runtime/created-by-dev-up
FLAGS_THAT_CHANGE_PORTS='--[a-z-]*(port|node-ip|arg|config|only|etcd|store|print|no-start|take-over|preflight)'

up() {
  local obstacle
  choose_data_dir "$DEFAULT_DATA_DIR" "$@"
  check_machine
  mkdir -p "$CARGO_TARGET_DIR"
  printf '%s\n' "$DATA_DIR" >"$LAST_ATTEMPT" || die "set CARGO_TARGET_DIR to a directory that you own"
  if [ -n "$GIVEN_BIN_DIR" ]; then check_programs BALSA_BIN_DIR "$GIVEN_BIN_DIR"; else need_build; fi
  find_kubectl || say "no current kubectl could be downloaded; the examples need a kubectl on the PATH"
  install_missing
  obstacle=$(obstacle_to_containers)
  if [ -n "$obstacle" ]; then
    [ $# = 0 ] || die "$obstacle, so the nodes would be simulated, and flags of balsa up have no effect: leave out $*"
    say "$obstacle, so the nodes will be simulated: pods become Ready, but nothing runs in them"
  elif [[ ! ${OTHER_FLAGS[*]} =~ $FLAGS_THAT_CHANGE_PORTS ]]; then
    check_ports
  fi
  if [ -z "$GIVEN_BIN_DIR" ]; then
    rust
    build "${PROGRAMS[@]}"
    say "this is the quick build, which runs several times slower than the release of ./dev package"
  fi
  if [ -n "$obstacle" ]; then up_simulated; else up_with_containers "${OTHER_FLAGS[@]}"; fi
}

# choose_data_dir DEFAULT FLAGS...: sets DATA_DIR, IS_DATA_DIR_GIVEN, and OTHER_FLAGS to the flags besides --data-dir.
choose_data_dir() {
  DATA_DIR=${BALSA_DATA_DIR:-$1} IS_DATA_DIR_GIVEN=${BALSA_DATA_DIR:+1} OTHER_FLAGS=()
  while shift && [ $# -gt 0 ]; do
    case $1 in
      --data-dir) DATA_DIR=${2:-} IS_DATA_DIR_GIVEN=1; shift ;;
      --data-dir=*) DATA_DIR=${1#*=} IS_DATA_DIR_GIVEN=1 ;;
      *) OTHER_FLAGS+=("$1") ;;
    esac
  done
  [[ $DATA_DIR == [^-]* ]] || die "--data-dir takes a directory"
  DATA_DIR=$(realpath --canonicalize-missing --no-symlinks "$(absolute "$DATA_DIR")")
  [ -d "$DATA_DIR" ] || [ ! -e "$DATA_DIR" ] || die "--data-dir takes a directory, and $DATA_DIR is a file"
}

# Prints why containers cannot run here, or nothing. It installs the runtime only where that can work.
obstacle_to_containers() {
  local error
  if ! is_root; then
    echo "containers need root"
  elif ! error=$(create_namespaces 2>&1); then
    echo "namespaces cannot be created here ($error)"
  elif ! (need_run && install_missing) >&2; then
    echo "the container runtime could not be installed"
  elif ! error=$(unshare --net sh -c 'ip link add one type veth peer name two && nft add table ip balsa' 2>&1); then
    echo "veth or nftables cannot be used here (${error%%$'\n'*})"
  elif ! error=$(run_a_container 2>&1); then
    echo "runc cannot start a container here (${error##*$'\n'})"
  fi
}

run_a_container() (
  bundle=$(mktemp -d) || exit
  trap 'rm -rf --one-file-system "$bundle"' EXIT
  cd "$bundle" && install -D /bin/busybox rootfs/bin/sh && runc spec && sed -i 's/"terminal": true/"terminal": false/' config.json &&
    runc --root state run "balsa-probe-$$" </dev/null
)

# `balsa up` checks all its ports, but only after the build. Its configuration file or an earlier start may choose others.
check_ports() {
  local port
  [ ! -e "$CONFIG_FILE" ] || return 0
  for port in 6443 2379 2380 10250; do
    [ ! -e "$DATA_DIR/machine.json" ] || grep -qw "$port" "$DATA_DIR/machine.json" || continue
    [ -z "$(ss -Hltn "sport = :$port")" ] ||
      die "port $port is in use, and ss -ltnp names its program. If that is an earlier ./dev up, use its cluster (. $CARGO_TARGET_DIR/up.env) or stop it (./dev down)"
  done
}

up_with_containers() {
  local image=$DATA_DIR/node/runtime/images/balsa-images-dev.tar marker=""
  [ -e "$DATA_DIR/pki" ] || [ -e "$DATA_DIR/store" ] || marker=$DATA_DIR/$MARKER
  if [ ! -e "$image" ]; then
    mkdir -p "${image%/*}"
    "$BALSA_BIN_DIR/balsa" image-tar --program /bin/busybox --name balsa.local/busybox:latest --name balsa.local/busybox:1 --output "$image"
  fi
  exec "$BALSA_BIN_DIR/balsa" up --data-dir "$DATA_DIR" "$@" > >(follow_cluster "$marker" "$@")
}

up_simulated() {
  : >"$LAST_ATTEMPT"
  exec "$BALSA_BIN_DIR/balsa" sandbox --nodes "$SIMULATED_NODES" > >(follow_sandbox)
}

# The followers copy the server's output, and add the examples once it is ready. They outlive Ctrl-C, to copy its last lines.
# follow_cluster MARKER-TO-CREATE FLAGS...
follow_cluster() {
  local marker=$1 line flags=""
  shift
  trap '' INT TERM
  set +e
  flag() { sed -n "s/^--$1=//p" <<<"$flags" | tail -n 1; }
  while IFS= read -r line; do
    printf '%s\n' "$line"
    # The first line after the checks. From here on there is something to stop and to wipe.
    if [[ $line == 'balsa '*', data in '* ]]; then
      [ -z "$marker" ] || : >"$marker"
      printf '%s\n' "$DATA_DIR" >"$LAST_DATA_DIR"
    fi
    [[ -z $flags && $line == '  export KUBECONFIG='* ]] || continue
    flags=$("$BALSA_BIN_DIR/balsa" up --data-dir "$DATA_DIR" "$@" --print-flags apiserver)
    print_examples "another root shell" "$(request_to_workload "$(flag advertise-address)")" \
      "KUBECONFIG=$DATA_DIR/kubeconfig" "ETCDCTL_ENDPOINTS=$(flag etcd-servers)" "ETCDCTL_CACERT=$(flag etcd-cafile)" \
      "ETCDCTL_CERT=$(flag etcd-certfile)" "ETCDCTL_KEY=$(flag etcd-keyfile)"
    export_data_dir
    echo "Ctrl-C stops the control plane, and ./dev down also the containers."
  done
}

# request_to_workload NODE-ADDRESS. A machine without a network has only a loopback address, on which no node port listens.
request_to_workload() {
  case $1 in
    127.* | ::1) echo "kubectl get --raw /api/v1/namespaces/default/services/hello:80/proxy/" ;;
    *:*) echo "curl -sS --retry 5 --retry-all-errors 'http://[$1]:30080/'" ;;
    *) echo "curl -sS --retry 5 --retry-all-errors http://$1:30080/" ;;
  esac
}

# For subcommands such as `balsa backup`.
export_data_dir() {
  local config=$CARGO_TARGET_DIR/up.yaml
  printf 'data-dir: |-\n  %s\n' "$DATA_DIR" >"$config"
  if [ "$DATA_DIR" != "$DEFAULT_DATA_DIR" ] || grep -qs '^data-dir' "$CONFIG_FILE"; then
    printf 'export BALSA_CONFIG=%q\n' "$config" >>"$CARGO_TARGET_DIR/up.env"
  fi
}

follow_sandbox() {
  local kubeconfig
  trap '' INT TERM
  read -r kubeconfig || return 0
  echo "the control plane is up, with $SIMULATED_NODES simulated nodes"
  print_examples "another shell" "kubectl get pods -o wide" "KUBECONFIG=$kubeconfig" "ETCDCTL_ENDPOINTS=unix://${kubeconfig%/*}/client.sock"
  echo "Ctrl-C stops this cluster, and deletes it."
  cat
}

# print_examples SHELL COMMAND-THAT-SHOWS-THE-WORKLOAD VARIABLE=VALUE...
print_examples() {
  local file=$CARGO_TARGET_DIR/up.env
  {
    printf 'export PATH=%q:%q:"$PATH"\n' "$BALSA_BIN_DIR" "$CARGO_TARGET_DIR/tools/bin"
    echo "unset ETCDCTL_CACERT ETCDCTL_CERT ETCDCTL_KEY"
    printf '[ "${BALSA_CONFIG:-}" != %q ] || unset BALSA_CONFIG\n' "$CARGO_TARGET_DIR/up.yaml"
    printf 'export %q\n' "${@:3}"
  } >"$file"
  cat <<TEXT

Three things to try in $1. None pulls an image.

    cd $(printf %q "$PWD") && . $(printf %q "$file")

  1. Run a workload:
    kubectl apply -f examples/hello.yaml
    kubectl rollout status deployment/hello
    $2

  2. Change it, and ask who changed what:
    kubectl scale deployment/hello --replicas=2
    balsa history deployment/hello --no-status

  3. See the same object in the store:
    balsactl get /registry/deployments/ --prefix --keys-only
    balsactl history /registry/deployments/default/hello --limit 3 | cut -c -120

TEXT
}

down() {
  local last=$DEFAULT_DATA_DIR command
  is_root || die "without root, the nodes are simulated: press Ctrl-C where ./dev up runs. To stop a cluster of root, run this as root"
  [ ! -e "$LAST_DATA_DIR" ] || last=$(<"$LAST_DATA_DIR")
  choose_data_dir "$last" "$@"
  [[ ${OTHER_FLAGS[*]} == @(|--wipe) ]] || die "usage: ./dev down [--data-dir DIR] [--wipe]"
  [ -n "$IS_DATA_DIR_GIVEN" ] || [ ! -e "$LAST_ATTEMPT" ] || compare_with_last_attempt
  [ -e "$DATA_DIR/lock" ] || [ -e "$DATA_DIR/pki" ] || { say "$DATA_DIR holds no cluster; name another directory with --data-dir"; return; }
  [ -x "$BALSA_BIN_DIR/balsa" ] || die "$BALSA_BIN_DIR has no balsa: set BALSA_BIN_DIR and CARGO_TARGET_DIR as for ./dev up"
  command=("$BALSA_BIN_DIR/balsa" down --data-dir "$DATA_DIR" "${OTHER_FLAGS[@]}")
  if [ "${OTHER_FLAGS[*]}" = --wipe ]; then
    [ -e "$DATA_DIR/$MARKER" ] || die "nothing shows that ./dev up created the cluster in $DATA_DIR. To delete it anyway, run: ${command[*]@Q}"
    if [ "$DATA_DIR" = "$DEFAULT_DATA_DIR" ] && systemctl is-enabled --quiet balsa 2>/dev/null; then
      die "the installed service may use $DATA_DIR too. To delete that cluster, first run: systemctl disable --now balsa"
    fi
  fi
  exec "${command[@]}"
}

# The user may mean the last ./dev up, and not the last cluster that started.
compare_with_last_attempt() {
  local attempt
  attempt=$(<"$LAST_ATTEMPT")
  [ -n "$attempt" ] || say "the last ./dev up simulated its nodes: press Ctrl-C where it runs"
  [ "$attempt" = "$DATA_DIR" ] || [ "${OTHER_FLAGS[*]}" != --wipe ] ||
    die "the last ./dev up used ${attempt:-no directory}, and not $DATA_DIR: name the directory to delete with --data-dir"
}
