# shellcheck shell=bash
# ./dev test.

# Unit tests that need root or a tool of need_test. `--unit` skips them.
PRIVILEGED_TESTS=(
  a_pods_groups_go_in_every_controller a_table_that_is_not_as_expected connections_are_open_or_shut devices_test::pods_are_placed
  pod_network::traffic_test worker::fault_test proxy::traffic_test::in_ runtime::network_namespace shutdown::shutdown_test
  proxy::ruleset_watch volume::claim_test volume::mounts_test
)

# may_match FOLDER FILTER: false if no test in the folder can have such a name, since its source lacks a part of the name.
may_match() {
  local word
  [ -d "$1" ] || return 1
  for word in ${2//:/ }; do grep -rqF --include='*.rs' -- "$word" "$1" || return 1; done
}

# Builds the binaries that the tests outside of src/ start.
prepare_integration_tests() {
  build --profile test "$@"
  # tests/machines runs the binary as it is packaged.
  packaging/build --programs "$BALSA_BIN_DIR" --output "$CARGO_TARGET_DIR/test-package" --tree-only
  export BALSA_PACKAGED=$CARGO_TARGET_DIR/test-package/tree/usr/bin/balsa
}

# run_tests [--unit] [FILTER] [CARGO-ARGUMENTS]
run_tests() {
  local unit="" filter="" arguments=() argument
  for argument; do
    if [ "$argument" = --unit ]; then unit=1; else arguments+=("$argument"); fi
  done
  set -- "${arguments[@]}"
  [[ ${1:--} == -* ]] || filter=$1
  need_build
  if [ -n "$unit" ]; then
    [ ${#MISSING[@]} = 0 ] || die "the build needs these Debian packages, and --unit installs nothing: ${MISSING[*]}"
    [[ " $* " == *" -- "* ]] || set -- "$@" --
    set -- "$@" "${PRIVILEGED_TESTS[@]/#/--skip=}"
  else
    need_run; need_test; need_lab; install_missing
  fi
  rust
  # Cargo's own flags may choose targets, so they get the whole workspace.
  if [[ -n $unit || (-n $filter && ${2:---} == --) ]]; then run_matching_tests "$unit" "$filter" "$@"; return; fi
  prepare_integration_tests --workspace --bins --tests --examples
  say "testing"
  cargo test --locked --workspace --no-fail-fast "$@"
}

# run_matching_tests UNIT FILTER CARGO-ARGUMENTS: builds only the crates that may have a matching test, unit tests first.
run_matching_tests() {
  local unit=$1 filter=$2 folder name units=() library=() binary=() integrations=() status=0
  shift 2
  for folder in . $(sed -n '/^members = /,/^]/s/^  "\(.*\)",/\1/p' Cargo.toml); do
    # A crate without tests, such as the fuzzer, may need other features to build.
    grep -rqE --include='*.rs' '#\[(tokio::)?test' "$folder" || continue
    name=$(sed -n '/^name = /{s/.*"\(.*\)"/\1/p;q}' "$folder/Cargo.toml")
    if may_match "$folder/src" "$filter"; then
      units+=(-p "$name")
      if [ -e "$folder/src/lib.rs" ]; then library=(--lib); else binary+=(--bin "$name"); fi
    fi
    if [ -z "$unit" ] && may_match "$folder/tests" "$filter"; then integrations+=(-p "$name"); fi
  done
  [ -n "${units[*]}${integrations[*]}" ] || die "no test has $filter in its name"
  [ ${#units[@]} = 0 ] || cargo test --locked --no-fail-fast "${units[@]}" "${library[@]}" "${binary[@]}" "$@" || status=$?
  if [ ${#integrations[@]} -gt 0 ]; then
    prepare_integration_tests "${LAB[@]}"
    cargo test --locked --no-fail-fast "${integrations[@]}" --test '*' "$@" || status=$?
  fi
  return "$status"
}
