# The part of ./x that runs tests, alone or as continuous integration.

# `./x ci` always runs these with sanitizers. They share most of their small build, and their code parses bytes
# from peers and disks, and keeps buffers alive across callbacks.
ALWAYS_SANITIZED="base_test env_test transport_test wal_test"
# At its end it spends this many minutes on more of them, for the changed folders.
SANITIZER_MINUTES=5
# But it stops them when the whole run is this many minutes old, because a run must end within 90.
CI_MINUTES=78
# An integration test that names one of these targets needs it.
OTHER_BUILDS="cairn-next|cairn-queue|cairn-portable|cairn_libraries"
# Goes before the commands that run beside the integration tests.
gently=""
# `./x ci` builds these programs too, though no test runs them.
other_programs=""
counting=""

# From here on, ./x ends with the numbers of passed and failed tests, also after a failure.
count_tests() {
  rm -f build/gaps.txt 2>/dev/null || return 0 # prepare_folder explains a folder that belongs to somebody else
  counting=yes
  trap at_exit EXIT
}

# print_counts STATUS
print_counts() { [ -z "$counting" ] || [ ! -s build/gaps.txt ] || python3 -B tools/gaps.py --status "$1"; }

# run_ctest FOLDER OPTION...: also notes the results, for print_counts.
run_ctest() {
  folder=build/$1
  shift
  # ctest keeps these from an earlier run if no test fails, or if it is interrupted.
  rm -f "$folder/Testing/Temporary/LastTestsFailed.log" "$folder/Testing/Temporary/LastTest.log"
  tested=0
  $gently ctest --test-dir "$folder" --output-on-failure -j "$(jobs)" "$@" || tested=$?
  python3 -B tools/gaps.py "$folder" && return $tested
}

# What these integration tests, and those that they import, need beside the binary that ships.
test_packages() {
  # shellcheck disable=SC2046
  sed -n 's/^needs\.[a-z]*("\([^"]*\)".*/\1/p' "$@" \
    $(sed -En 's,^(from|import) ([a-z0-9_]+_test)\b.*,tests/integration/\2.py,p' "$@")
}

# Installs what these integration tests need.
prepare_scripts() {
  packages "$CLIENT_PACKAGES" "$(test_packages "$@")"
  case "$*" in *node_etcd3_test.py* | *_clients_test.py*) node_client ;; esac
}

# Installs what building and these integration tests need, so that root is asked only once.
install_for_tests() {
  packages "$BUILD_PACKAGES" "$CONVERTER_LIBRARIES" "$TEST_LIBRARIES" "$CLIENT_PACKAGES" "$TEST_PACKAGES" \
    "$(test_packages "$@")"
}

# tested_programs OPTION...: as targets of Ninja, the programs of the tests that these options of ctest select.
tested_programs() { python3 -B tools/test_files.py build/release "$@" | grep -v '\.py$'; }
# Such as benchmarks.
untested_programs() {
  ninja -C build/release -t targets all | sed -n 's/: CXX_EXECUTABLE_LINKER.*//p' | grep -vxF "$(tested_programs)"
}

build_tests() {
  # shellcheck disable=SC2046,SC2086
  $gently ninja -C build/release -j "$(jobs)" $(tested_programs) $other_programs
}

# The tests without the label "long".
test_short() {
  install_for_tests tests/integration/services_test.py
  configure release
  say "step 1 of 2: compiling cairn and the tests"
  # shellcheck disable=SC2046
  build release cairn cairn-convert cairn-sqlite $(tested_programs -LE long)
  say "step 2 of 2: testing, for 2 to 5 minutes on two cores; ./x test --all would add outside clients and the long tests"
  { [ -c /dev/fuse ] && unshare --mount true; } 2>/dev/null || say "real mounts need root and /dev/fuse, so they are left out"
  run_ctest release --no-tests=error -LE long
}

test_all() {
  install_for_tests tests/integration/*.py
  node_client
  say "On two cores all tests take 25 to 60 minutes after a ./x run."
  build release cairn cairn-convert cairn-next cairn-queue cairn-portable cairn-sqlite cairn_libraries
  # Integration tests mostly wait. The compiler, and then the long simulated tests, get the time that they leave.
  meanwhile=build/release/background.log
  rm -f "$meanwhile"
  {
    gently="nice -n 19 env --default-signal=INT"
    build_tests >/dev/null && { run_ctest release -L background && run_tidy; } >"$meanwhile" 2>&1
  } &
  passed=true
  # In its own folder, this ctest shares no files with the other one.
  run_ctest release/tests --no-tests=error -L integration || passed=false
  say "building the other tests, and running the long ones"
  wait $! || passed=false
  if [ ! -e "$meanwhile" ]; then
    build_tests # once more, to show the error
    die "the compiler has failed once, perhaps for lack of memory: run this again"
  fi
  cat "$meanwhile"
  run_ctest release -LE 'integration|background' || passed=false
  $passed || exit 1
}

# test_matching REGEX...
test_matching() {
  configure release
  programs=""
  scripts=""
  # Each must match a test, so that a mistyped name cannot pass beside a right one.
  for pattern in "$@"; do
    ctest --test-dir build/release -N -R "$pattern" | grep -q '^Total Tests: [1-9]' ||
      die "no test matches \"$pattern\"; ctest --test-dir build/release -N lists their names"
  done
  pattern=$(IFS='|' && printf %s "$*")
  files=$(python3 -B tools/test_files.py build/release -R "$pattern") || die "nothing was tested"
  for file in $files; do
    case "$file" in
      tests/integration/*.py) scripts="$scripts $file" ;;
      *.py) ;;
      *) programs="$programs $file" ;;
    esac
  done
  if [ -n "$scripts" ]; then
    # shellcheck disable=SC2086
    prepare_scripts $scripts
    # shellcheck disable=SC2046,SC2086
    build release cairn cairn-convert cairn-sqlite $(grep -hoE "$OTHER_BUILDS" $scripts | sort -u)
  fi
  # shellcheck disable=SC2086
  [ -z "$programs" ] || build release $programs
  run_ctest release --no-tests=error -R "$pattern"
}

cmd_test() {
  count_tests
  what=${1:-}
  # These presets have no tests; the words mean the tests of these names.
  if [ "$what" != fuzz ] && [ "$what" != package ] && [ "$what" != arm64 ] && is_preset "$what"; then
    [ $# -eq 1 ] || die "test $what takes no names. For single tests: ./x build $what, then ctest --test-dir build/$what -R NAME"
    build "$what"
    run_ctest "$what" -LE integration
    return
  fi
  case "$what" in
    "") test_short ;;
    --all) test_all ;;
    -*) die "test takes --all, a preset, or a regular expression for the names of tests" ;;
    *) test_matching "$@" ;;
  esac
}

cmd_races() {
  configure release
  scripts=""
  left_out=""
  for script in $(python3 -B tools/test_files.py build/release -R "^integration_.*${1:-}"); do
    # These tests run other builds of the program, which have no sanitizer.
    if [ "${script##*/}" = manual_test.py ] || grep -qE "$OTHER_BUILDS" "$script"; then
      left_out="$left_out ${script##*/}"
    else
      scripts="$scripts $script"
    fi
  done
  gap="$(echo "$left_out" | wc -w) tests not run with ThreadSanitizer${left_out:+:$left_out}"
  [ -n "$scripts" ] || die "no integration test matches${left_out:+, except $gap}"
  # shellcheck disable=SC2086
  prepare_scripts $scripts
  build release cairn-convert cairn-sqlite
  build tsan cairn
  cp build/release/cairn-convert build/release/libcairn-sqlite.so build/tsan/ # both are found beside the program
  reports=$PWD/build/tsan/races
  logs=build/tsan/logs
  rm -rf "$reports" $logs
  mkdir "$reports" $logs
  # Members are often killed, so their exit status would not tell of a race.
  export CAIRN_BINARY="$PWD/build/tsan/cairn" ETCD_CONNECTION_LOOPS=2 ETCD_GROUP_LOOPS=4 ETCD_DATA_LOOPS=4
  # shellcheck disable=SC2016,SC2086  # the inner shell expands its own arguments
  printf '%s\n' $scripts | xargs -n 1 -P "$(jobs)" sh -c '
    name=$(basename "$3" .py)
    export TSAN_OPTIONS="log_path=\"$1/$name\" atexit_sleep_ms=0 history_size=4"
    echo "$3" >"$2/$name"
    /usr/bin/python3 -B "$3" >>"$2/$name" 2>&1 || printf " %s" "$3" >>"$2/failed"
    cat "$2/$name" "$1/$name".* 2>/dev/null || true' sh "$reports" $logs
  failed=$(cat $logs/failed 2>/dev/null || true)
  [ -z "$(ls "$reports")" ] || die "ThreadSanitizer has reports in $reports${failed:+; these have failed:$failed}"
  [ -z "$failed" ] || die "no race was seen, but these have failed:$failed"
  echo "no race was seen, with $gap"
}

cmd_ci() {
  latest=$(($(date +%s) + CI_MINUTES * 60))
  case "$*" in
    "") changed=$(changed_sources '*.cc' '*.h') sanitizers=asan-light ;;
    --all) changed=$(sources) sanitizers=asan ;;
    *) die "ci takes no option but --all" ;;
  esac
  count_tests
  lint_quickly ""
  packages "$TEST_PACKAGES"
  say "testing with sanitizers: $ALWAYS_SANITIZED"
  # shellcheck disable=SC2086
  build $sanitizers $ALWAYS_SANITIZED
  always="^($(echo "$ALWAYS_SANITIZED" | tr ' ' '|'))\$"
  run_ctest $sanitizers --no-tests=error -R "$always"
  configure release
  other_programs=$(untested_programs)
  test_all
  say "testing the changed folders with sanitizers"
  end=$(($(date +%s) + SANITIZER_MINUTES * 60))
  echo "$changed" | python3 -B tools/sanitize.py "build/$sanitizers" --skip="$always" \
    "${1:---until=$((end < latest ? end : latest))}"
}

cmd_deps() {
  install_for_tests tests/integration/*.py
  node_client
  (lint_packages) || say "x: everything but the tools of ./x lint is installed"
}
