#!/usr/bin/env bash
# Fills the folders that the runner packs as images.

# image NAME USER [ENTRYPOINT...]: begins an image that holds busybox, and sets ROOT to its file system.
image() {
  ROOT=$SCRATCH/images/${1//[\/:]/-}/root
  install -D /bin/busybox "$ROOT/bin/busybox"
  chroot "$ROOT" /bin/busybox --install -s /bin
  jq -n --arg name "$1" --arg user "$2" '{$name, $user, entrypoint: $ARGS.positional}' --args "${@:3}" >"$ROOT/../image.json"
}

# add PLACE: adds the built program of that name.
add() { install -D "$WORK/bin/${1##*/}" "$ROOT$1"; }

# add_from_host FILE...: adds this machine's programs with their libraries.
add_from_host() {
  { printf '%s\n' "$@"; ldd "$@" | grep -oP '/\S+(?= \()'; } | sort -u | xargs cp --dereference --parents -t "$ROOT"
}

# image_in FILE NAME: prints the full name that a manifest uses for an image.
image_in() { grep -m 1 -oP "image: \K\S*/$2:\S+" "$1"; }
