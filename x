#!/bin/sh
# The one developer script. `./x help` says what it does. A command is a row of COMMANDS, or else a function cmd_NAME,
# here or in tools/x.
set -eu
cd "$(dirname "$0")"
. tools/x/packages.sh
. tools/x/build.sh
. tools/x/lint.sh
. tools/x/test.sh

cmd_help() {
  cat <<'END'
usage: ./x COMMAND

  run                build cairn, and run a cluster of three in this terminal; Ctrl-C stops it
  test [REGEX...]    unit tests, simulated faults, and real members that are killed; or only the tests that match
  build              build everything; the program is build/release/cairn
  fmt                format all sources
  ci                 all that a change must pass: lint, test --all, and some tests with sanitizers

More ways to run, build and check:
  run --kill m1      kill a member, from another terminal; also --pause, --cut and more (./x run --help)
  run --restart m1   start a killed member again
  run --zookeeper    like run, but fail if ZooKeeper's ports are in use
  test --all         also other people's clients, the browser and the long tests; installs what they need
  test PRESET        unit tests and simulation of debug, asan, tsan or clang alone
  build PRESET       build everything of release, debug, asan, tsan, clang or mutations
  build PRESET NAME  build only the named targets, such as cairn or cairn-sim
  lint [--all]       format, layers, file lengths, scripts, clang-tidy (on changed .cc files; --all: on all)
  ci --all           like ci, but all unit tests and seeds run with sanitizers too, however long that takes
  bench              measure beside etcd, ZooKeeper or MinIO, or beside an older build (./x bench --help)
  bench --wide       time everyday operations of all services beside their peers, the worst first; 15 minutes; as root
  deps               install the Debian packages that building and testing need
  clean              remove build/ (data/ stays)

Searching for faults (most take --help):
  hunt --minutes N   spend that time on the long checks, first on those of changed code; as root
  sim                run a cluster under faults in the simulator
  lives              real clusters under random steps of operators, and faults; as root
  fuzz [NAME]        give random bytes to our parsers, ten minutes each or --seconds N
  races [REGEX]      the integration tests, or those that match, on members with several loops and ThreadSanitizer
  mutations [NAME]   switch known bugs on, one after another, and count the seeds until the simulator finds each
  model              search small worlds of the core, an extent, sites and a sharded store
  soak               compare the store's real files with a model: --seconds N (default 60), --seed S
  endurance [RUN]    long runs that each strain one service
  witness            1,000 faults in real clusters of two machines and a witness
  engines            engines of tables, mc, s5cmd and Terraform on S3; needs micromamba

Releasing:
  release [STEP]     all that must pass before a release, in steps that resume (./x release --help); as root
  package            make Debian packages, the portable binary and a container recipe, in build/packages
  package --arch A   the same for another processor, with a cross compiler; A is arm64; in build/packages-arm64
  profile            train and store the profile with which the packages are compiled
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
  --kubernetes  kube-apiserver on a sharded store during splits, as a provider, and moved from etcd; needs micromamba
  --library     the ready node saves and sends a state of 1 GiB while commands go on
  --logins      a mount, a program and a command outlive all machines, their CAs and their site; 2 minutes; as root
  --mount       two mounts: 100,000 changes, 100 kills, 1 million files, real programs; as root; --kernel: in qemu
  --nfs         Linux's NFS client copies a tree and holds locks while the exporting machine is killed; in qemu
  --primary     500 kills, pauses and cuts each for `cairn run` and `cairn pair`; 3 minutes
  --s3          a member with little memory: many large uploads at once, and ten times the objects
  --scale       what a GET, a DELETE and a reboot cost at ten times the disks, extents and objects; 5 minutes
  --sqlite      random SQL on a volume while programs and members fail; 2 GiB imported and scanned
  --systemd     the package under systemd: upgrade, reboots, a lost disk, new addresses and CAs, restore; as root
END
}

# Each row has a name, the targets to build (- for none), the program to start, and the packages to install.
COMMANDS="
engines  cairn        tests/integration/s3_engines.py       etcd-client openssl
hunt     -            tools/hunt.py                         git python3 wget
model    cairn-model  build/release/tests/model/cairn-model
release  -            tools/release.py                      git python3 wget
sim      cairn-sim    build/release/sim/cairn-sim
soak     files-soak   build/release/tests/soak/files-soak
witness  cairn        tests/integration/witness_faults.py   etcd-client openssl"
# The same for `./x endurance`, which also installs CLIENT_PACKAGES for a script.
RUNS="
memory        cairn,cairn-load            bench/endurance.py
--append      cairn                       tests/integration/s3_producers.py
--backup      cairn,cairn-sqlite          tests/integration/repository_endurance.py  python3-boto3 python3-kazoo restic strace
--bank        cairn                       tests/integration/sharding_bank.py
--bursts      cairn                       bench/bursts.py
--disks       cairn,objects_manager_test  tests/integration/s3_disks_endurance.py    e2fsprogs mount
--jobs        cairn                       tests/integration/jobs_endurance.py
--kubernetes  cairn                       tests/integration/sharding_kubernetes.py   awscli etcd-server iproute2 python3-boto3 python3-cryptography python3-jwt
--library     cairn-large-state           build/release/bench/node/cairn-large-state
--logins      cairn,cairn-sqlite          tests/integration/logins_endurance.py      curl etcd-client iproute2 openssl sqlite3
--mount       cairn                       tests/integration/mount_endurance.py       fio make rsync
--nfs         cairn                       tests/integration/export_endurance.py      iproute2 nfs-ganesha-vfs qemu-system-x86 rsync
--primary     cairn                       tests/integration/primary_endurance.py
--s3          cairn                       tests/integration/s3_endurance.py
--scale       cairn-scale-bench           build/release/bench/scale/cairn-scale-bench
--sqlite      cairn,cairn-sqlite          tests/integration/volumes_faults.py        sqlite3"
python=python3

say() { printf '%s\n' "$*" >&2; }
die() { say "x: $*"; exit 1; }

at_exit() {
  ended=$?
  lower_shield
  print_counts $ended
}

# find_row TABLE NAME: sets targets, program, needs and python.
find_row() {
  while read -r name targets program needs; do
    [ "${name:-an empty line}" = "$2" ] || continue
    # Only Debian's Python has Debian's modules, and other builds often cannot load SQLite's extensions.
    case "$needs" in *python3-* | *sqlite3*) python=/usr/bin/python3 ;; esac
    return 0
  done <<END
$1
END
  return 1
}

# answer_help SCRIPT OPTION...: ends with the script's help if an option asks for it. Nobody should wait for a build to
# read that.
answer_help() {
  script=$1
  shift
  case " $* " in
    *" -h "* | *" --help "*)
      packages python3
      exec "$python" -B "$script" --help
      ;;
  esac
}

# prepare_row OPTION...: installs and builds what the row of find_row names.
prepare_row() {
  [ -z "$needs" ] || packages "$needs"
  [ "$targets" != - ] || return 0
  case "$program" in *.py) answer_help "$program" "$@" ;; esac
  # shellcheck disable=SC2046
  build release $(echo "$targets" | sed 's/,/ /g')
}

start_row() {
  case "$program" in *.py) exec "$python" -B "$program" "$@" ;; *) exec "$program" "$@" ;; esac
}

cmd_run() {
  case " $* " in
    *" -h "* | *" --help "* | *" --res"* | *" --kill"* | *" --pause"* | *" --heal"* | *" --lead"* | *" --cut"*)
      packages python3
      ;;
    *)
      # Wrong options and busy ports are refused before anything is installed or compiled.
      ! command -v python3 >/dev/null 2>&1 || python3 -B tools/run_cluster.py --check "$@"
      lacking=$(missing_packages "$BUILD_PACKAGES")
      # Everything runs without etcdctl, so nobody is asked for a password because of it alone.
      if [ -n "$lacking" ] || [ "$(id -u)" -eq 0 ]; then
        packages "$BUILD_PACKAGES" "$CLIENT_PACKAGES"
      fi
      build release cairn cairn-sqlite
      ;;
  esac
  exec python3 -B tools/run_cluster.py --binary build/release/cairn "$@"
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
  packages "$CLIENT_PACKAGES" "$BENCH_PACKAGES"
  case " $* " in *" --zookeeper "* | *" --page"*) packages zookeeper ;; esac
  case " $* " in *" --sqlite "* | *" --page"*) packages sqlite3 postgresql go-dqlite ;; esac
  case " $* " in
    *" --mount "* | *" --page"*) packages iproute2 moosefs-master moosefs-chunkserver moosefs-client ;;
  esac
  case " $* " in *" --jobs "* | *" --page"*) packages bubblewrap curl python3-dask ;; esac
  case " $* " in
    *" --wide "* | *" --page"*)
      packages zookeeper postgresql iproute2 moosefs-master moosefs-chunkserver moosefs-client curl git rclone restic \
        nfs-ganesha-vfs rpcbind libnfs-utils samba samba-vfs-modules smbclient
      ;;
  esac
  build release cairn cairn-load cairn-http-echo cairn-sqlite
  case "$*" in *--page* | *--shapes*library* | *--shapes?all*) build release cairn-node-bench ;; esac
  # Other builds of Python often cannot load SQLite's extensions.
  case " $* " in
    *" --sqlite "* | *" --closed "* | *" --wide "* | *" --page"*) exec /usr/bin/python3 -B bench/compare.py "$@" ;;
  esac
  exec python3 -B bench/compare.py "$@"
}

cmd_lives() {
  packages "$CLIENT_PACKAGES" iproute2 libfaketime python3-kazoo
  case "$*" in *--binary* | *--help*) ;; *) build release cairn cairn-sqlite ;; esac
  exec env PYTHONPATH=tests /usr/bin/python3 -B -m lives "$@"
}

# on_real_hosts TEST OPTION...: runs a test of tests/hosts on this checkout's packages and the previous release's.
on_real_hosts() {
  script=tests/hosts/$1.py
  shift
  packages "$CLIENT_PACKAGES" iproute2 wget # debootstrap needs wget
  case "$*" in *--help* | *--package*) exec python3 -B "$script" "$@" ;; esac
  ./x package
  previous=$(python3 -B tools/previous_release.py --packages)
  exec python3 -B "$script" --package "$PWD/build/packages" --previous "$previous" "$@"
}

endurance_arm64() {
  packages "$CLIENT_PACKAGES"
  run="/usr/bin/python3 -B tests/integration/arm64_endurance.py"
  case "$*" in *--help*) exec $run --help ;; esac
  packages curl python3-kazoo
  configure arm64
  targets=$($run --list-targets "$@")
  # shellcheck disable=SC2086
  build arm64 $targets
  case "$targets" in *cairn-portable) build release cairn cairn-convert cairn-sqlite ;; esac
  exec $run "$@"
}

cmd_endurance() {
  case "${1:-}" in
    -h | --help) endurance_help; return ;;
    --arm64) shift; endurance_arm64 "$@" ;;
    --containers) shift; on_real_hosts kubernetes "$@" ;;
    --services) die "use ./x lives --minutes=20" ;;
    --systemd) shift; on_real_hosts systemd "$@" ;;
  esac
  if find_row "$RUNS" "${1:-}"; then shift; else find_row "$RUNS" memory; fi
  case "$program" in *.py) needs="$CLIENT_PACKAGES $needs" ;; esac
  case "$name $*" in
    --bursts*--cairn*) targets=- ;;
    --mount*--kernel*) needs="$needs qemu-system-x86" ;;
    --primary*) command -v node >/dev/null 2>&1 || needs="$needs nodejs" ;;
  esac
  prepare_row "$@"
  [ "$name" != --kubernetes ] || "$python" -B tests/integration/sign_on_kubernetes.py "$@"
  [ "$name" != --kubernetes ] || "$python" -B tests/integration/migrate_kubernetes.py "$@"
  start_row "$@"
}

cmd_clean() { rm -rf build; }

command=${1:-help}
[ $# -eq 0 ] || shift
# Warnings are errors for these commands. A change of that compiles everything again, so build/release remembers it,
# and the other folders follow: build/package takes objects from it through ccache.
case "$command" in
  ci | lint | release) CAIRN_WERROR=ON ;;
  *) : "${CAIRN_WERROR:=$(sed -n 's/^CAIRN_WERROR:BOOL=//p' build/release/CMakeCache.txt 2>/dev/null || true)}" ;;
esac
export CAIRN_WERROR
case "$command" in -h | --help) command=help ;; esac
if find_row "$COMMANDS" "$command"; then
  prepare_row "$@"
  start_row "$@"
elif [ "$(command -v "cmd_$command")" = "cmd_$command" ]; then
  "cmd_$command" "$@"
else
  say "x: no command \"$command\"; ./x help lists them"
  exit 2
fi
