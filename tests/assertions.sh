#!/bin/bash
set -eu
exec >&2

# matches STATUS PATTERN COMMAND…: the command exits with STATUS, and its output matches. A dot also matches a line break.
matches() {
  local status=0
  output=$("${@:3}" 2>&1) || status=$?
  [[ $status == "$1" && $output =~ $2 ]]
}
die() { printf 'FAILED: %s\n%s\n' "$*" "$output"; exit 1; }
says() { matches 0 "$@" || die "$@"; }
refuses() { matches 1 "$@" || die "$@"; }
omits() { says '' "${@:2}"; [[ ! $output =~ $1 ]] || die "must omit" "$@"; }
eventually() {
  local end=$((SECONDS + 120))
  until matches "$@"; do ((SECONDS < end)) || die "$@"; sleep 0.2; done
}
