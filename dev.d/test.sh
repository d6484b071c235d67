# shellcheck shell=bash
# ./dev test. Cargo builds the test binaries, and suites/runner runs them as tests/plan.toml says.

# one_at_a_time ARGUMENTS-OF-DEV: two runs would delete each other's results. The lock is flock's own, so no leftover process keeps it.
one_at_a_time() {
  [ -z "${BALSA_TEST_LOCKED:-}" ] || return 0
  local lock=$CARGO_TARGET_DIR/test.lock
  mkdir -p "$CARGO_TARGET_DIR"
  flock --nonblock "$lock" true || say "waiting for another ./dev test"
  BALSA_TEST_LOCKED=1 BALSA_BIN_DIR=$GIVEN_BIN_DIR exec flock --close "$lock" ./dev "$@"
}

# run_tests [--all] [--unit] [FILTER] [CARGO-FLAGS] [-- FLAGS-OF-THE-TEST-BINARIES]
run_tests() {
  local arguments=("$@") unit="" filter="" runner_flags=() cargo_flags=()
  while [ $# -gt 0 ] && [ "$1" != -- ]; do
    case $1 in
      --all) runner_flags+=(--all) ;;
      --unit) unit=1 runner_flags+=(--unprivileged) ;;
      -p | --package | --exclude | --test | --bin | -F | --features | -j | --jobs | --config) cargo_flags+=("$1" "${2:?$1 takes a value}") && shift ;;
      -*) cargo_flags+=("$1") ;;
      *) [ -z "$filter" ] || die "give one filter, not $filter and $1"; filter=$1 ;;
    esac
    shift
  done
  [ $# = 0 ] || [ -z "$unit" ] || die "flags after -- go to cargo test, which does not know the tests of --unit: leave out one of them"
  need_build
  if [ -n "$unit" ]; then
    [ ${#MISSING[@]} = 0 ] || die "the build needs these Debian packages, and --unit installs nothing: ${MISSING[*]}"
    check_machine
  else
    is_root || die "the tests create namespaces and containers: run ./dev test as root, or ./dev test --unit"
    create_namespaces || die "the tests need namespaces, which cannot be created here: use a virtual machine or a privileged container, or ./dev test --unit"
    check_machine
    [ -z "$GIVEN_BIN_DIR" ] || check_programs BALSA_BIN_DIR "$GIVEN_BIN_DIR"
    [ -d "$BIN" ] || check_disk $((BUILD_DISK_GIB + TEST_DISK_GIB))
    [ -d "$CARGO_TARGET_DIR/test-results" ] || check_disk "$TEST_DISK_GIB"
    need_run; need_test; need_lab; install_missing
  fi
  rust
  cargo test "${cargo_flags[@]}" --help >/dev/null || die "usage: ./dev test [--all] [--unit] [FILTER] [CARGO-FLAGS]"
  one_at_a_time test "${arguments[@]}"

  local results=$CARGO_TARGET_DIR/test-results
  mkdir -p "$results"
  rm -f "$results"/*.log "$results/messages.json"
  if [ ${#cargo_flags[@]} -gt 0 ] || [ $# -gt 0 ]; then
    [[ " ${cargo_flags[*]}" =~ \ (-p|--package) ]] || cargo_flags+=(--workspace)
    if [ -n "$unit" ]; then cargo_flags+=(--lib --bins); else prepare_integration_tests; fi
    # Flags such as --nocapture are for watching one test, so cargo runs it on the terminal.
    [ $# = 0 ] || exec cargo test --locked --no-fail-fast "${cargo_flags[@]}" ${filter:+"$filter"} "$@"
    build_tests "${cargo_flags[@]}"
  elif [ -n "$unit$filter" ]; then
    build_matching_tests "$unit" "$filter"
  else
    build_tests --workspace
    prepare_integration_tests
    runner_flags+=(--whole-workspace)
  fi
  build -p balsa-runner
  say "testing; each job's output is in $results"
  "$BIN/balsa-runner" --messages "$results/messages.json" --plan tests/plan.toml --logs "$results" "${runner_flags[@]}" -- "$filter"
}

# build_tests CARGO-FLAGS
build_tests() {
  say "building the tests"
  cargo test --locked --no-run --message-format json-render-diagnostics "$@" >>"$CARGO_TARGET_DIR/test-results/messages.json"
}

# Builds the binaries that the tests outside of src/ start.
prepare_integration_tests() {
  build "${PROGRAMS[@]}" --example watch "${LAB[@]}"
  # tests/machines runs the binary as it is packaged.
  packaging/build --programs "$BALSA_BIN_DIR" --output "$CARGO_TARGET_DIR/test-package" --tree-only
  export BALSA_PACKAGED=$CARGO_TARGET_DIR/test-package/tree/usr/bin/balsa
}

# may_match FOLDER FILTER: false if no test in the folder can have such a name, since its source lacks a part of the name.
may_match() {
  local word
  [ -d "$1" ] || return 1
  for word in ${2//:/ }; do grep -rqF --include='*.rs' -- "$word" "$1" || return 1; done
}

# build_matching_tests UNIT FILTER: builds only the crates that may have a matching test.
build_matching_tests() {
  local unit=$1 filter=$2 folder name units=() library=() binaries=() integrations=()
  for folder in . $(sed -n '/^members = /,/^]/s/^  "\(.*\)",/\1/p' Cargo.toml); do
    # A crate without tests, such as the fuzzer, may need other features to build.
    grep -rqE --include='*.rs' '#\[(tokio::)?test' "$folder" || continue
    name=$(sed -n '/^name = /{s/.*"\(.*\)"/\1/p;q}' "$folder/Cargo.toml")
    if may_match "$folder/src" "$filter"; then
      units+=(-p "$name")
      if [ -e "$folder/src/lib.rs" ]; then library=(--lib); else binaries+=(--bin "$name"); fi
    fi
    if [ -z "$unit" ] && may_match "$folder/tests" "$filter"; then integrations+=(-p "$name"); fi
  done
  [ -n "${units[*]}${integrations[*]}" ] || die "no test has $filter in its name"
  [ ${#units[@]} = 0 ] || build_tests "${units[@]}" "${library[@]}" "${binaries[@]}"
  if [ ${#integrations[@]} -gt 0 ]; then
    build_tests "${integrations[@]}" --test '*'
    prepare_integration_tests
  fi
}
