# shellcheck shell=bash
# Refuses a machine that cannot finish a build, before the build starts.

# The quick build with cargo's downloads, and what the tests and the release add to it.
BUILD_DISK_GIB=5
TEST_DISK_GIB=3
RELEASE_DISK_GIB=4
# The compiler's peak, on the API server.
BUILD_MEMORY_GIB=4
# Below this, two large crates do not fit side by side.
PARALLEL_BUILD_MEMORY_GIB=7
# From this on, each compiler may take an eighth more for huge pages.
HUGE_PAGES_MEMORY_GIB=8

check_machine() {
  local place memory_gib
  [ "$(uname -s)" = Linux ] || die "Balsa runs only on Linux: use a virtual machine with Debian or Ubuntu"
  [[ $(uname -m) == @(x86_64|aarch64) ]] || die "Balsa runs only on amd64 and arm64, and this machine is $(uname -m)"
  place=$(existing_part_of_target_dir)
  [ -w "$place" ] || die "cannot write to $place: set CARGO_TARGET_DIR to a directory that you own"
  memory_gib=$(usable_memory_gib)
  if ((memory_gib < PARALLEL_BUILD_MEMORY_GIB)) && [ -z "${CARGO_BUILD_JOBS:-}" ]; then
    say "with less than $PARALLEL_BUILD_MEMORY_GIB GiB of memory and swap, builds use one core"
    export CARGO_BUILD_JOBS=1
  fi
  if ((memory_gib >= HUGE_PAGES_MEMORY_GIB)); then export BALSA_RUSTC_HUGE_PAGES=1; fi
  if [ -n "$GIVEN_BIN_DIR" ] || [ -x "$BIN/balsa" ]; then return; fi
  # An interrupted build has taken a part of the space already.
  [ -d "$BIN" ] || check_disk "$BUILD_DISK_GIB"
  ((memory_gib >= BUILD_MEMORY_GIB)) || die "the build needs $BUILD_MEMORY_GIB GiB of memory, and this machine has $memory_gib: add swap space, or raise the container's limit"
}

# Memory and swap. A container sees its own limit at the root of its cgroups.
usable_memory_gib() {
  local limit
  limit=$(grep -shx '[0-9]*' /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes) || true
  awk -v limit="$limit" '
    /^MemTotal:/ { kib += (limit && limit / 1024 < $2) ? limit / 1024 : $2 }
    /^SwapTotal:/ { kib += $2 }
    END { printf "%.0f", kib / 1048576 }' /proc/meminfo
}

# check_disk GIB
check_disk() {
  local place free_gib
  place=$(existing_part_of_target_dir)
  free_gib=$(df --output=avail --block-size=1G "$place" | tail -n 1)
  ((free_gib >= $1)) || die "the build needs $1 GiB, and $place has $((free_gib)): free some space, or set CARGO_TARGET_DIR"
}

existing_part_of_target_dir() {
  local place=$CARGO_TARGET_DIR
  until [ -d "$place" ]; do place=$(dirname "$place"); done
  echo "$place"
}

create_namespaces() { unshare --mount --net --pid --fork --mount-proc true; }
