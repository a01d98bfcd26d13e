#!/bin/sh
# The one developer script. `./x help` says what it does.
set -eu
cd "$(dirname "$0")"
# What one checkout has compiled serves every other one: ccache sees paths below it as relative ones. It also tells
# objects apart by the language of the compiler's messages, so that is always the same.
# It takes the list of headers from the compiler, so that nothing is preprocessed twice.
export CCACHE_BASEDIR="$PWD" CCACHE_NOHASHDIR=true CCACHE_DEPEND=true LANG=C.UTF-8
unset LC_ALL LC_CTYPE LC_MESSAGES

# Debian and Ubuntu packages, by what they are for. Each word is a dependency as in a package's control file, so a|b is
# the first of the two that the release has. Product: everything that building, and so `./x run`, needs.
BUILD_PACKAGES="g++ cmake ninja-build ccache pkg-config git python3
  libabsl-dev libboost1.81-dev|libboost-dev(>=1.75) libcrypt-dev
  libjemalloc-dev libprotobuf-dev librocksdb-dev libssl-dev libxxhash-dev libyaml-cpp-dev
  libbz2-dev libexpat1-dev libsnappy-dev libsqlite3-dev libzstd-dev zlib1g-dev protobuf-compiler
  libfuse3-dev libisal2 liblz4-dev"
# What tests, simulators and benchmarks link beside that.
TEST_LIBRARIES="libcli11-dev libfmt-dev libgmock-dev libgtest-dev libnghttp2-dev"
# For the preset arm64. Its libraries are not installed, but unpacked below build/.
CROSS_PACKAGES="g++-aarch64-linux-gnu qemu-user"
# Clients for users and for the integration tests. Workers need bubblewrap, and mounts fuse3.
CLIENT_PACKAGES="etcd-client bubblewrap fuse3 openssl"
# The linker of test programs.
TEST_PACKAGES="mold"
# Each integration test says what else it needs: tests/integration/needs.py. Node's client is in npm's registry: see
# node_client.
LINT_PACKAGES="clang-14 clang-format-14 clang-tidy-22 shellcheck flake8 mypy"
FUZZ_PACKAGES="clang libclang-rt-dev lld llvm"
# The server that `./x bench` measures beside ours, the load generator that it measures its own beside, and what makes
# certificates for both.
BENCH_PACKAGES="etcd-server nghttp2-client openssl"
# On two cores, from a fast machine to a slow one (docs/internals/adding.md#the-build).
BUILD_TIME="10 to 30 minutes"
TEST_TIME="10 to 25 minutes"
RETEST_TIME="2 to 5"
ALL_TESTS_TIME="25 to 60 minutes"
# After this many minutes `./x ci` stops the tests with sanitizers. A run must end within 90.
CI_MINUTES=78
# An integration test that names one of these targets needs it.
OTHER_BUILDS="cairn-next|cairn-queue|cairn-portable|cairn_libraries"
# Debian asks this file before it starts a service.
SHIELD=/usr/sbin/policy-rc.d
# And this one before it enables a service that is new.
BOOT_SHIELD=/run/systemd/system-preset/00-cairn.preset
shielded=""
as_root=""
gently=""
# `./x ci` builds these programs too, though no test runs them.
other_programs=""
# It also gives clang-tidy these files, in the time that the integration tests leave.
files_to_tidy=""

help() {
  cat <<'END'
usage: ./x COMMAND

  run [options]      start three members here, with all services, and show their state; Ctrl-C stops them
  run --zookeeper    the same, but fail if ZooKeeper's ports are in use
  run --kill m1      kill a member, from another terminal; also --pause, --cut and more (./x run --help)
  run --restart m1   start a killed member again
  build [PRESET]     build everything: release (default), debug, asan, tsan, clang or mutations
  build PRESET NAME  build only the named targets, such as cairn or cairn-sim
  package            make Debian packages, the portable binary and a container recipe, in build/packages
  package --arch A   the same for another processor, with a cross compiler; A is arm64; in build/packages-arm64
  profile            train and store the profile with which the packages are compiled
  test               unit tests, seeds of every simulator, and real members of all services that are killed
  test --all         also other people's clients, the browser and the long tests; installs what they need
  test PRESET        unit tests and simulation of debug, asan, tsan or clang alone
  test REGEX...      only the tests whose name matches; builds and installs no more than these need
  races [REGEX]      the integration tests, or those that match, on members with several loops and ThreadSanitizer
  sim [options]      run the simulator (./x sim --help)
  mutations [NAME]   switch known bugs on, one after another, and count the seeds until the simulator finds each
  fuzz [NAME]        give random bytes to our parsers, ten minutes each or --seconds N (./x fuzz --help)
  model [options]    search small worlds of the core, an extent and a sharded store (./x model --help)
  soak [options]     compare the store's real files with a model: --seconds N (default 60), --seed S
  bench [options]    measure beside etcd, ZooKeeper or MinIO, or beside an older build (./x bench --help)
  lives [options]    real clusters under random steps of operators, and faults (./x lives --help); as root
  endurance [RUN]    long runs that each strain one service (./x endurance --help lists them)
  witness [options]  1,000 faults in real clusters of two machines and a witness (./x witness --help)
  engines [options]  engines of tables, mc, s5cmd and Terraform on S3; needs micromamba (./x engines --help)
  fmt                format all sources
  lint [--all]       format, layers, file lengths, scripts, clang-tidy (on changed .cc files; --all: on all)
  ci [--all]         lint and test --all, then the tests of changed folders with sanitizers (--all: of all folders)
  release [STEP]     all that must pass before a release, in steps that resume (./x release --help); as root
  deps               install the Debian packages that building and testing need
  clean              remove build/ (data/ stays)
END
}

endurance_help() {
  cat <<'END'
usage: ./x endurance [RUN] [options]

Without RUN, clients want more memory than a member has; as root. That run takes --seconds N (default 60),
--limit-mb N (default 512), and other builds of the programs with --cairn PATH and --load PATH. The other runs:

  --append      16 producers append a million lines to one object, while members are killed
  --arm64       a cross build under qemu: unit tests, recorded data, and a cluster with x86 members; hours; as root
  --backup      total loss with MinIO and Cairn as targets, 200 kills, 10 GB beside restic, and a standby
  --bank        a bank on a sharded store: 1,000 kills of gateways and leaders, during splits and merges
  --bursts      the same lists, watches and paused readers for Cairn and etcd 3.5; 2 minutes; as root
  --containers  the image under Docker and a kubelet: upgrade, lost volumes, growth, restore; needs micromamba; as root
  --disks       disks that rot, fill, hang, come and go, and a simulated month of 100 disks; as root
  --jobs        1,000 random local jobs with real programs, each compared with a plain reference
  --kubernetes  kube-apiserver on a sharded store during splits, and as a provider; needs micromamba; 2 minutes
  --library     the ready node saves and sends a state of 1 GiB while commands go on
  --mount       two mounts: 100,000 changes, 100 kills, 1 million files, real programs; as root; --kernel: in qemu
  --nfs         Linux's NFS client copies a tree and holds locks while the exporting machine is killed; in qemu
  --primary     500 kills, pauses and cuts each for `cairn run` and `cairn pair`; 3 minutes
  --s3          a member with little memory: many large uploads at once, and ten times the objects
  --scale       what a GET, a DELETE and a reboot cost at ten times the disks, extents and objects; 5 minutes
  --services    another name for lives --minutes=20
  --sqlite      random SQL on a volume while programs and members fail; 2 GiB imported and scanned
  --systemd     the package under systemd: upgrade, reboots, a lost disk, new addresses and CAs, restore; as root
END
}

say() { printf '%s\n' "$*" >&2; }
die() { say "x: $*"; exit 1; }

jobs() { nproc 2>/dev/null || echo 2; }

lower_shield() {
  [ -z "$shielded" ] || $as_root rm -f "$SHIELD" "$BOOT_SHIELD"
  shielded=""
}

# Whether one of the alternatives of a dependency is installed, in the version that it asks for.
is_installed() (
  IFS='|'
  for alternative in $1; do
    package=${alternative%%(*}
    case "$(dpkg-query -W -f='${Status}' "$package" 2>/dev/null || true)" in
      *" ok installed"*) ;;
      *) continue ;;
    esac
    [ "$package" != "$alternative" ] || return 0
    least=${alternative#*>=}
    ! dpkg --compare-versions "$(dpkg-query -W -f='${Version}' "$package")" ge "${least%)}" || return 0
  done
  return 1
)

# Those of the given dependencies that are not installed. None where there is no dpkg.
missing_packages() {
  command -v dpkg-query >/dev/null 2>&1 || return 0
  for dependency in "$@"; do
    is_installed "$dependency" || printf ' %s' "$dependency"
  done
}

# Ends, and gives root one command that installs everything.
ask_for() {
  reason=$1
  shift
  command="apt-get update && apt-get satisfy --no-install-recommends"
  for dependency in "$@"; do
    case "$dependency" in
      *[\|\(]*) command="$command '$dependency'" ;;
      *) command="$command $dependency" ;;
    esac
  done
  die "$reason. Type this as root, then start again:

$command"
}

# Installs those of the given packages that are missing; silent and offline when none is.
packages() {
  if ! command -v dpkg-query >/dev/null 2>&1; then
    # No Debian: what matters is whether the tools are there, and CMake says which library is not.
    for tool in cmake ninja protoc pkg-config python3; do
      command -v "$tool" >/dev/null 2>&1 || die "$tool is missing and this is no Debian system: install what these Debian packages hold: $*"
    done
    return
  fi
  missing=$(missing_packages "$@")
  [ -n "$missing" ] || return 0
  command -v apt-get >/dev/null 2>&1 || die "these packages are missing and there is no apt-get:$missing"
  as_root=""
  if [ "$(id -u)" -ne 0 ]; then
    # shellcheck disable=SC2086
    command -v sudo >/dev/null 2>&1 || ask_for "packages are missing, and only root can install them" $missing
    as_root="sudo"
  fi
  say "installing:$missing"
  # A package that brings a server must not start it: it would take the ports and the disk that we measure.
  if [ ! -e "$SHIELD" ]; then
    shielded=yes
    trap 'lower_shield' EXIT
    trap 'exit 129' HUP
    trap 'exit 130' INT TERM
    printf '#!/bin/sh\nexit 101\n' | $as_root tee "$SHIELD" >/dev/null
    $as_root chmod 755 "$SHIELD"
    # Nor may the next boot start it: Samba, for example, would then listen on all the machine's networks.
    $as_root mkdir -p "${BOOT_SHIELD%/*}"
    echo 'disable *' | $as_root tee "$BOOT_SHIELD" >/dev/null
  fi
  status=0
  # shellcheck disable=SC2086  # a list of words is meant
  { $as_root apt-get -qq update &&
    $as_root env DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends --no-remove \
      -o Dpkg::Use-Pty=0 satisfy $missing; } >&2 || status=$?
  lower_shield
  trap - EXIT HUP INT TERM
  # shellcheck disable=SC2086
  [ "$status" -eq 0 ] || ask_for "apt-get failed, or would have to remove other packages" $missing
}

lint_packages() {
  # shellcheck disable=SC2086
  if [ -n "$(missing_packages $LINT_PACKAGES)" ] && apt-cache show shellcheck >/dev/null 2>&1 &&
    ! apt-cache show clang-14 >/dev/null 2>&1; then
    die "this needs clang 14 and clang-tidy 22, because other versions format differently and find other things.
Debian 12 has them, this release does not. ./x test works here."
  fi
  # shellcheck disable=SC2086
  packages $LINT_PACKAGES
}

# The cross compiler, and the libraries for arm64. Those of the tests too, so that the folder need not change for them.
cross_packages() {
  # shellcheck disable=SC2086
  packages $CROSS_PACKAGES
  # shellcheck disable=SC2046,SC2086
  python3 -B packaging/sysroot.py build/sysroot-arm64 arm64 $(printf '%s\n' $BUILD_PACKAGES $TEST_LIBRARIES | grep lib)
}

is_preset() {
  case "$1" in
    release | debug | asan | asan-light | tsan | clang | mutations | fuzz | training | package | arm64) return 0 ;;
    *) return 1 ;;
  esac
}

# Makes build/PRESET one that CMake accepts.
prepare_folder() {
  mkdir -p build 2>/dev/null || die "you may not write to $PWD: clone the repository as the user who builds it"
  foreign=$(find build -maxdepth 2 ! -writable -print -quit)
  [ -z "$foreign" ] || die "$foreign belongs to another user, perhaps since a start with sudo. To make it yours:

sudo chown -R $(id -un) '$PWD/build'"
  # CMake refuses a folder that it configured before the checkout was moved or copied. ccache still has the objects.
  configured_as=$(sed -n 's/^CMAKE_CACHEFILE_DIR:INTERNAL=//p' "build/$1/CMakeCache.txt" 2>/dev/null || true)
  if [ -n "$configured_as" ] && [ "$(cd "$configured_as" 2>/dev/null && pwd -P)" != "$(cd "build/$1" && pwd -P)" ]; then
    say "this checkout was moved or copied: building build/$1 anew"
    rm -rf "build/$1"
  fi
}

# Whether these targets can be built without TEST_LIBRARIES.
are_product() {
  for target in "$@"; do
    case "$target" in cairn | cairn-sqlite | cairn-portable | cairn_libraries) ;; *) return 1 ;; esac
  done
}

# configure PRESET [TARGET...]: with the tests, unless only the product is wanted. A folder that has them keeps them,
# because Ninja would forget what it has compiled for them.
configure() {
  tests=ON libraries=$TEST_LIBRARIES
  if [ $# -gt 1 ] && [ ! -e "build/$1/CTestTestfile.cmake" ] && (shift && are_product "$@"); then
    tests=OFF libraries=""
  fi
  # shellcheck disable=SC2086
  packages $BUILD_PACKAGES $libraries
  [ "$1" != clang ] || lint_packages
  # shellcheck disable=SC2086
  [ "$1" != fuzz ] || packages $FUZZ_PACKAGES
  prepare_folder "$1"
  [ "$1" != arm64 ] || cross_packages
  if ! configured=$(cmake --preset "$1" -DCAIRN_TESTS=$tests 2>&1); then
    say "$configured"
    die "cmake failed"
  fi
}

# build PRESET [TARGET...]
build() {
  preset=$1
  shift
  is_preset "$preset" || die "no preset \"$preset\": release, debug, asan, tsan or clang"
  if [ $# -eq 0 ]; then
    set -- all
  fi
  configure "$preset" "$@"
  # Ninja would say that it has nothing to do. By its full name it does not take build.ninja for a file to be made anew.
  ! ninja -C "build/$preset" -f "$PWD/build/$preset/build.ninja" -n "$@" | grep -q 'no work to do' || return 0
  if [ "$1" = cairn ] && [ $# -le 2 ] && [ ! -e "build/$preset/cairn" ]; then
    say "compiling; the first time this takes $BUILD_TIME on two cores"
  fi
  NINJA_STATUS="[%f/%t $preset] " cmake --build "build/$preset" -j "$(jobs)" --target "$@" >&2
}

# Also notes what the tests have skipped, for the last line of counting_gaps.
run_ctest() {
  preset=$1
  shift
  # shellcheck disable=SC2086
  $gently ctest --test-dir "build/$preset" --output-on-failure -j "$(jobs)" "$@" &&
    python3 -B tools/gaps.py "build/$preset"
}

run_tidy() {
  [ -n "$files_to_tidy" ] || return 0
  say "lint: clang-tidy on $(echo "$files_to_tidy" | wc -l) files"
  # shellcheck disable=SC2086
  $gently python3 -B tools/tidy.py --jobs "$(jobs)" build/clang $files_to_tidy
}

# counting_gaps COMMAND...
counting_gaps() {
  rm -f build/gaps.txt 2>/dev/null || true # prepare_folder explains a folder that belongs to somebody else
  "$@"
  python3 -B tools/gaps.py
}

cmd_run() {
  case " $* " in
    *" -h "* | *" --help "* | *" --res"* | *" --kill"* | *" --pause"* | *" --heal"* | *" --lead"* | *" --cut"*)
      packages python3
      ;;
    *)
      # Wrong options and busy ports are refused before anything is installed or compiled.
      ! command -v python3 >/dev/null 2>&1 || python3 -B tools/run_cluster.py --check "$@"
      # shellcheck disable=SC2086
      lacking=$(missing_packages $BUILD_PACKAGES)
      # Everything runs without etcdctl, so nobody is asked for a password because of it alone.
      if [ -n "$lacking" ] || [ "$(id -u)" -eq 0 ]; then
        # shellcheck disable=SC2086
        packages $BUILD_PACKAGES $CLIENT_PACKAGES
      fi
      build release cairn cairn-sqlite
      ;;
  esac
  exec python3 -B tools/run_cluster.py --binary build/release/cairn "$@"
}

# npm's clients in build/node, as their lock file says; nothing happens when they are there already.
node_client() {
  # Node may be there from elsewhere than Debian, whose package it then shuts out.
  if ! command -v node >/dev/null 2>&1 || ! command -v npm >/dev/null 2>&1; then
    packages nodejs npm
  fi
  # For better-sqlite3. Debian's Node comes without its headers.
  [ -e "$(dirname "$(readlink -f "$(command -v node)")")/../include/node/node.h" ] || packages libnode-dev
  lock=tests/integration/node/package-lock.json
  if ! cmp -s "$lock" build/node/installed.json; then
    say "installing npm's clients into build/node"
    mkdir -p build/node
    cp tests/integration/node/package.json "$lock" build/node/
    if (cd build/node && npm ci --ignore-scripts --no-audit --no-fund --loglevel=error >&2); then
      cp "$lock" build/node/installed.json
    else
      say "npm could not install what $lock names: the tests of Node's clients will fail"
    fi
  fi
}

# What these integration tests need beside the binary that ships.
test_packages() { sed -n 's/^needs\.[a-z]*("\([^"]*\)".*/\1/p' "$@"; }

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
  # shellcheck disable=SC2046,SC2086
  packages $BUILD_PACKAGES $TEST_LIBRARIES $CLIENT_PACKAGES $TEST_PACKAGES \
    $(test_packages tests/integration/services_test.py)
  configure release
  say "On two cores the first ./x test takes $TEST_TIME after a ./x run, and later ones $RETEST_TIME."
  say "step 1 of 3: compiling cairn"
  build release cairn cairn-sqlite
  say "step 2 of 3: compiling the tests"
  # shellcheck disable=SC2046
  build release $(tested_programs -LE long)
  say "step 3 of 3: testing; ./x test --all would add outside clients and the long tests"
  { [ -c /dev/fuse ] && unshare --mount true; } 2>/dev/null || say "real mounts need root and /dev/fuse, so they are left out"
  run_ctest release --no-tests=error -LE long
}

test_all() {
  # shellcheck disable=SC2046,SC2086
  packages $BUILD_PACKAGES $TEST_LIBRARIES $CLIENT_PACKAGES $TEST_PACKAGES $(test_packages tests/integration/*.py)
  node_client
  say "On two cores all tests take $ALL_TESTS_TIME after a ./x run."
  build release cairn cairn-next cairn-queue cairn-portable cairn-sqlite cairn_libraries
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
  $passed || die "tests have failed: see above"
}

cmd_test() {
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
    # shellcheck disable=SC2046,SC2086
    packages $CLIENT_PACKAGES $(test_packages $scripts)
    case "$scripts" in *node_etcd3_test.py* | *_clients_test.py*) node_client ;; esac
    # shellcheck disable=SC2046,SC2086
    build release cairn cairn-sqlite $(grep -hoE "$OTHER_BUILDS" $scripts | sort -u)
  fi
  # shellcheck disable=SC2086
  [ -z "$programs" ] || build release $programs
  run_ctest release --no-tests=error -R "$pattern"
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
  # shellcheck disable=SC2046,SC2086
  packages $CLIENT_PACKAGES $(test_packages $scripts)
  case "$scripts" in *node_etcd3_test.py* | *_clients_test.py*) node_client ;; esac
  build release cairn-sqlite
  build tsan cairn
  cp build/release/libcairn-sqlite.so build/tsan/ # packages take it from beside the program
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
    cat "$2/$name"' sh "$reports" $logs
  failed=$(cat $logs/failed 2>/dev/null || true)
  [ -z "$(ls "$reports")" ] || die "ThreadSanitizer has reports in $reports${failed:+; these have failed:$failed}"
  [ -z "$failed" ] || die "no race was seen, but these have failed:$failed"
  echo "no race was seen, with $gap"
}

cmd_package() {
  own=$(dpkg --print-architecture 2>/dev/null || true)
  case "$*" in
    "" | --arch[\ =]"$own") from=package to=build/packages ;;
    --arch[\ =]arm64) from=arm64 to=build/packages-arm64 ;;
    *) die "package takes only --arch arm64; docs/operating/setup.md#installing says what it makes" ;;
  esac
  # shellcheck disable=SC2086
  packages $BUILD_PACKAGES
  if [ $from = package ] && ! python3 -B packaging/pgo.py fits packaging/profile.tar.xz "${CXX:-c++}"; then
    say "no profile is stored for this compiler, so the packages get none; ./x profile makes one"
    from=release
  fi
  build $from cairn-portable cairn-sqlite cairn_libraries
  rm -rf $to
  exec python3 -B packaging/package.py build/$from $to
}

cmd_profile() {
  [ $# -eq 0 ] || die "profile takes no options; docs/internals/adding.md#the-build says what it does"
  packages openssl
  build release cairn-load
  build training cairn
  find build/training -name '*.gcda' -delete
  say "training for two minutes"
  python3 -B bench/training.py --cairn build/training/cairn
  exec python3 -B packaging/pgo.py store packaging/profile.tar.xz build/training "${CXX:-c++}"
}

cmd_sim() {
  build release cairn-sim
  exec build/release/sim/cairn-sim "$@"
}

cmd_model() {
  build release cairn-model
  exec build/release/tests/model/cairn-model "$@"
}

# answer_help SCRIPT OPTION...: ends with the script's help if an option asks for it. Nobody should wait for a build to
# read that.
answer_help() {
  script=$1
  shift
  case " $* " in
    *" -h "* | *" --help "*)
      packages python3
      exec python3 -B "$script" --help
      ;;
  esac
}

cmd_witness() {
  packages etcd-client openssl
  answer_help tests/integration/witness_faults.py "$@"
  build release cairn
  exec python3 -B tests/integration/witness_faults.py "$@"
}

cmd_engines() {
  packages etcd-client openssl
  answer_help tests/integration/s3_engines.py "$@"
  build release cairn
  exec python3 -B tests/integration/s3_engines.py "$@"
}

cmd_soak() {
  build release files-soak
  exec build/release/tests/soak/files-soak "$@"
}

cmd_mutations() {
  answer_help tools/mutations.py "$@"
  packages python3
  # shellcheck disable=SC2046
  build mutations $(python3 -B tools/mutations.py --programs)
  exec python3 tools/mutations.py "$@"
}

cmd_fuzz() {
  answer_help tools/fuzz.py "$@"
  build fuzz cairn-fuzz
  exec python3 -B tools/fuzz.py "$@"
}

cmd_bench() {
  answer_help bench/compare.py "$@"
  # shellcheck disable=SC2086
  packages $CLIENT_PACKAGES $BENCH_PACKAGES
  case " $* " in *" --zookeeper "* | *" --page"*) packages zookeeper ;; esac
  case " $* " in *" --sqlite "* | *" --page"*) packages sqlite3 postgresql go-dqlite ;; esac
  case " $* " in
    *" --mount "* | *" --page"*) packages iproute2 moosefs-master moosefs-chunkserver moosefs-client ;;
  esac
  case " $* " in *" --jobs "* | *" --page"*) packages bubblewrap curl python3-dask ;; esac
  build release cairn cairn-load cairn-http-echo cairn-sqlite
  case "$*" in *--page* | *--shapes*library* | *--shapes?all*) build release cairn-node-bench ;; esac
  # Other builds of Python often cannot load SQLite's extensions.
  case " $* " in *" --sqlite "* | *" --closed "* | *" --page"*) exec /usr/bin/python3 -B bench/compare.py "$@" ;; esac
  exec python3 -B bench/compare.py "$@"
}

cmd_lives() {
  # shellcheck disable=SC2086
  packages $CLIENT_PACKAGES iproute2 libfaketime python3-kazoo
  case "$*" in *--binary* | *--help*) ;; *) build release cairn cairn-sqlite ;; esac
  exec env PYTHONPATH=tests /usr/bin/python3 -B -m lives "$@"
}

# on_real_hosts TEST OPTION...: runs a test of tests/hosts on this checkout's packages and the previous release's.
on_real_hosts() {
  script=tests/hosts/$1.py
  shift
  packages iproute2
  case "$*" in *--help* | *--package*) exec python3 -B "$script" "$@" ;; esac
  ./x package
  previous=$(python3 -B tools/previous_release.py --packages)
  exec python3 -B "$script" --package "$PWD/build/packages" --previous "$previous" "$@"
}

endurance_arm64() {
  run="/usr/bin/python3 -B tests/integration/arm64_endurance.py"
  case "$*" in *--help*) exec $run --help ;; esac
  packages curl python3-kazoo
  configure arm64
  targets=$($run --list-targets "$@")
  # shellcheck disable=SC2086
  build arm64 $targets
  case "$targets" in *cairn-portable) build release cairn cairn-sqlite ;; esac
  exec $run "$@"
}

cmd_endurance() {
  if [ "${1:-}" = --help ] || [ "${1:-}" = -h ]; then
    endurance_help
    return
  fi
  if [ "${1:-}" = --scale ]; then
    shift
    build release cairn-scale-bench
    exec build/release/bench/scale/cairn-scale-bench "$@"
  fi
  if [ "${1:-}" = --library ]; then
    shift
    build release cairn-large-state
    exec build/release/bench/node/cairn-large-state "$@"
  fi
  # shellcheck disable=SC2086
  packages $CLIENT_PACKAGES
  if [ "${1:-}" = --arm64 ]; then
    shift
    endurance_arm64 "$@"
  fi
  if [ "${1:-}" = --sqlite ]; then
    shift
    packages sqlite3
    build release cairn cairn-sqlite
    exec /usr/bin/python3 -B tests/integration/volumes_faults.py "$@"
  fi
  if [ "${1:-}" = --services ]; then
    shift
    cmd_lives --minutes=20 "$@"
  fi
  if [ "${1:-}" = --backup ]; then
    shift
    packages openssl python3-boto3 python3-kazoo restic strace
    build release cairn cairn-sqlite
    exec python3 -B tests/integration/repository_endurance.py "$@"
  fi
  if [ "${1:-}" = --bank ]; then
    shift
    build release cairn
    exec python3 -B tests/integration/sharding_bank.py "$@"
  fi
  if [ "${1:-}" = --bursts ]; then
    shift
    case "$*" in *--cairn*) ;; *) build release cairn ;; esac
    exec python3 -B bench/bursts.py "$@"
  fi
  if [ "${1:-}" = --disks ]; then
    shift
    packages e2fsprogs mount
    build release cairn objects_manager_test
    exec python3 -B tests/integration/s3_disks_endurance.py "$@"
  fi
  if [ "${1:-}" = --containers ]; then
    shift
    on_real_hosts kubernetes "$@"
  fi
  if [ "${1:-}" = --systemd ]; then
    shift
    on_real_hosts systemd "$@"
  fi
  if [ "${1:-}" = --kubernetes ]; then
    shift
    packages openssl awscli python3-boto3 python3-cryptography python3-jwt
    build release cairn
    python3 -B tests/integration/sign_on_kubernetes.py "$@"
    exec python3 -B tests/integration/sharding_kubernetes.py "$@"
  fi
  if [ "${1:-}" = --jobs ]; then
    shift
    build release cairn
    exec python3 -B tests/integration/jobs_endurance.py "$@"
  fi
  if [ "${1:-}" = --primary ]; then
    shift
    command -v node >/dev/null 2>&1 || packages nodejs
    build release cairn
    exec python3 -B tests/integration/primary_endurance.py "$@"
  fi
  if [ "${1:-}" = --mount ]; then
    shift
    packages fio make rsync
    case "$*" in *--kernel*) packages qemu-system-x86 ;; esac
    build release cairn
    exec python3 -B tests/integration/mount_endurance.py "$@"
  fi
  if [ "${1:-}" = --nfs ]; then
    shift
    packages iproute2 nfs-ganesha-vfs qemu-system-x86 rsync
    build release cairn
    exec python3 -B tests/integration/export_endurance.py "$@"
  fi
  if [ "${1:-}" = --append ]; then
    shift
    build release cairn
    exec python3 -B tests/integration/s3_producers.py "$@"
  fi
  if [ "${1:-}" = --s3 ]; then
    shift
    build release cairn
    exec python3 -B tests/integration/s3_endurance.py "$@"
  fi
  build release cairn cairn-load
  exec python3 -B bench/endurance.py "$@"
}

sources() { git ls-files --cached --others --exclude-standard -- '*.h' '*.cc'; }

cmd_fmt() {
  lint_packages
  sources | xargs -r clang-format-14 -i
}

# changed_sources PATTERN...: the files that differ from the main branch elsewhere, or, on the main branch itself, those
# that its last four hours of commits have changed.
changed_sources() {
  base=$(git merge-base HEAD origin/main 2>/dev/null || true)
  if [ -z "$base" ] || [ "$base" = "$(git rev-parse HEAD)" ]; then
    base=$(git rev-list -1 --before="$(($(git log -1 --format=%ct) - 4 * 3600))" HEAD)
    [ -n "$base" ] || base=$(git rev-parse HEAD)
  fi
  { git diff --name-only --diff-filter=d "$base" -- "$@"
    git ls-files --others --exclude-standard -- "$@"; } | sort -u
}

# The quick checks. It only prepares the slow one, run_tidy.
lint_quickly() {
  lint_packages
  # shellcheck disable=SC2086
  packages $BUILD_PACKAGES
  say "lint: format"
  sources | xargs -r clang-format-14 --dry-run -Werror
  say "lint: scripts"
  shellcheck -s sh x .ci/run packaging/*mounts packaging/cairn-generator packaging/*mount.*cairn \
    packaging/debian/*.post* packaging/debian/*.pre*
  shellcheck -s sh packaging/chart/scripts/s*.sh packaging/chart/scripts/apply.sh
  shellcheck -s bash packaging/chart/scripts/restore.sh
  say "lint: Python"
  git ls-files --cached --others --exclude-standard -- '*.py' | xargs flake8
  mypy --no-error-summary bench packaging tools examples/python/cairn_raft.py
  say "lint: layers"
  python3 -B tests/layering_test.py
  python3 -B tests/system_use_test.py
  say "lint: file lengths"
  python3 tests/file_length_test.py
  if [ "$1" = --all ]; then
    files_to_tidy=$(git ls-files -- 'src/*.cc' 'sim/*.cc')
  else
    files_to_tidy=$(changed_sources '*.cc' | grep -E '^(src|sim)/' || true)
  fi
  # Generated headers must be there; nothing else needs to be built.
  [ -z "$files_to_tidy" ] || build clang cairn_proto_sources
}

cmd_lint() {
  lint_quickly "$1"
  run_tidy
}

cmd_ci() {
  case "$*" in
    "") changed=$(changed_sources '*.cc' '*.h') sanitizers=asan-light limit="--until=$(($(date +%s) + CI_MINUTES * 60))" ;;
    --all) changed=$(sources) sanitizers=asan limit=--all ;;
    *) die "ci takes no option but --all" ;;
  esac
  lint_quickly ""
  packages "$TEST_PACKAGES"
  configure release
  other_programs=$(untested_programs)
  test_all
  say "testing with sanitizers"
  configure "$sanitizers"
  echo "$changed" | python3 -B tools/sanitize.py "build/$sanitizers" "$limit"
}

command=${1:-help}
[ $# -eq 0 ] || shift
# Warnings are errors for these commands. A change of that compiles everything again, so build/release remembers it,
# and the other folders follow: build/package takes objects from it through ccache.
case "$command" in
  ci | lint | release) CAIRN_WERROR=ON ;;
  *) : "${CAIRN_WERROR:=$(sed -n 's/^CAIRN_WERROR:BOOL=//p' build/release/CMakeCache.txt 2>/dev/null || true)}" ;;
esac
export CAIRN_WERROR
case "$command" in
  run | races | package | profile | sim | model | soak | witness | mutations | fuzz | bench | lives | endurance | engines | fmt) "cmd_$command" "$@" ;;
  test) counting_gaps cmd_test "$@" ;;
  ci) counting_gaps cmd_ci "$@" ;;
  lint) cmd_lint "${1:-}" ;;
  release)
    packages git python3
    exec python3 -B tools/release.py "$@"
    ;;
  build)
    [ -n "${1:-}" ] || set -- release
    build "$@"
    [ "$*" != release ] || say "built: build/release/cairn"
    ;;
  deps)
    # shellcheck disable=SC2046,SC2086
    packages $BUILD_PACKAGES $TEST_LIBRARIES $CLIENT_PACKAGES $TEST_PACKAGES $(test_packages tests/integration/*.py)
    node_client
    (lint_packages) || say "x: everything but the tools of ./x lint is installed"
    ;;
  clean) rm -rf build ;;
  help | -h | --help) help ;;
  *)
    say "x: no command \"$command\""
    help >&2
    exit 2
    ;;
esac
