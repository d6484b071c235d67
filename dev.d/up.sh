# shellcheck shell=bash
# ./dev up and ./dev down.

up() {
  need_build; need_run; need kubectl kubernetes-client; install_missing; rust; build "${PROGRAMS[@]}"
  [ "$(id -u)" = 0 ] || die "a node starts containers and networks: run ./dev up as root"
  local image=$DATA_DIR/node/runtime/images/busybox.tar
  if [ ! -e "$image" ]; then
    mkdir -p "$DATA_DIR/node/runtime/images"
    "$BIN/balsa" image-tar --program /bin/busybox --name balsa.local/busybox:latest --name balsa.local/busybox:1 --output "$image"
  fi
  say "programs: $BIN/balsa, $BIN/balsactl, $(command -v kubectl)"
  exec "$BIN/balsa" up --data-dir "$DATA_DIR" "$@"
}

down() {
  local wipe=""
  [ "${1:-}" = --wipe ] && wipe=--wipe
  [ -x "$BIN/balsa" ] || die "nothing is built here, so nothing of ./dev up can run"
  exec "$BIN/balsa" down --data-dir "$DATA_DIR" $wipe
}
