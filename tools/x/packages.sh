# The part of ./x that installs Debian's packages. It must work before Python is there.

# Debian and Ubuntu packages, by what they are for. Each word is a dependency as in a package's control file, so a|b is
# the first of the two that the release has. Product: everything that building, and so `./x run`, needs.
BUILD_PACKAGES="g++ cmake ninja-build ccache pkg-config git python3
  libabsl-dev libboost1.81-dev|libboost-dev(>=1.75) libcrypt-dev
  libjemalloc-dev libprotobuf-dev libssl-dev libxxhash-dev libyaml-cpp-dev
  libbz2-dev libexpat1-dev libsnappy-dev libsqlite3-dev libzstd-dev zlib1g-dev protobuf-compiler
  libfuse3-dev libisal2 liblz4-dev"
# What only cairn-convert links.
CONVERTER_LIBRARIES="librocksdb-dev"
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
# Debian asks this file before it starts a service.
SHIELD=/usr/sbin/policy-rc.d
# And this one before it enables a service that is new.
BOOT_SHIELD=/run/systemd/system-preset/00-cairn.preset
shielded=""
as_root=""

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
  wanted=$*
  for dependency in $wanted; do
    is_installed "$dependency" || printf ' %s' "$dependency"
  done
}

# ask_for REASON LIST: ends, and gives root one command that installs everything.
ask_for() {
  command="apt-get update && apt-get satisfy --no-install-recommends"
  for dependency in $2; do
    case "$dependency" in
      *[\|\(]*) command="$command '$dependency'" ;;
      *) command="$command $dependency" ;;
    esac
  done
  die "$1. Type this as root, then start again:

$command"
}

# packages LIST...: installs those that are missing; silent and offline when none is.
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
    command -v sudo >/dev/null 2>&1 || ask_for "packages are missing, and only root can install them" "$missing"
    as_root="sudo"
  fi
  say "installing:$missing"
  # A package that brings a server must not start it: it would take the ports and the disk that we measure.
  if [ ! -e "$SHIELD" ]; then
    shielded=yes
    trap at_exit EXIT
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
  trap - HUP INT TERM
  [ "$status" -eq 0 ] || ask_for "apt-get failed, or would have to remove other packages" "$missing"
}

lint_packages() {
  if [ -n "$(missing_packages "$LINT_PACKAGES")" ] && apt-cache show shellcheck >/dev/null 2>&1 &&
    ! apt-cache show clang-14 >/dev/null 2>&1; then
    die "this needs clang 14 and clang-tidy 22, because other versions format differently and find other things.
Debian 12 has them, this release does not. ./x test works here."
  fi
  packages "$LINT_PACKAGES"
}

# The cross compiler, and the libraries for arm64. Those of the tests too, so that the folder need not change for them.
cross_packages() {
  packages "$CROSS_PACKAGES"
  # shellcheck disable=SC2046,SC2086
  python3 -B packaging/sysroot.py build/sysroot-arm64 arm64 \
    $(printf '%s\n' $BUILD_PACKAGES $CONVERTER_LIBRARIES $TEST_LIBRARIES | grep lib)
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
