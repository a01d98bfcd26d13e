# The part of ./x that configures and compiles.

# What one checkout has compiled serves every other one: ccache sees paths below it as relative ones. It also tells
# objects apart by the language of the compiler's messages, so that is always the same.
# It takes the list of headers from the compiler, so that nothing is preprocessed twice.
export CCACHE_BASEDIR="$PWD" CCACHE_NOHASHDIR=true CCACHE_DEPEND=true LANG=C.UTF-8
unset LC_ALL LC_CTYPE LC_MESSAGES

jobs() { nproc 2>/dev/null || echo 2; }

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
    case "$target" in cairn | cairn-convert | cairn-sqlite | cairn-portable | cairn_libraries) ;; *) return 1 ;; esac
  done
}

# configure PRESET [TARGET...]: with the tests, unless only the product is wanted. A folder that has them keeps them,
# because Ninja would forget what it has compiled for them.
configure() {
  tests=ON libraries=$TEST_LIBRARIES
  if [ $# -gt 1 ] && [ ! -e "build/$1/CTestTestfile.cmake" ] && (shift && are_product "$@"); then
    tests=OFF libraries=""
  fi
  # Without targets, the caller chooses them afterwards.
  case "$* " in
    "$1 " | *" all "* | *convert* | *" cairn-portable "*) libraries="$libraries $CONVERTER_LIBRARIES" ;;
  esac
  packages "$BUILD_PACKAGES" "$libraries"
  [ "$1" != clang ] || lint_packages
  [ "$1" != fuzz ] || packages "$FUZZ_PACKAGES"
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
  [ $# -gt 0 ] || set -- all
  configure "$preset" "$@"
  if [ "$1" = cairn ] && [ $# -le 2 ] && [ ! -e "build/$preset/cairn" ]; then
    say "compiling; the first time this takes 10 to 30 minutes on two cores"
  fi
  python3 -B tools/progress.py --jobs "$(jobs)" "build/$preset" "$@" >&2
}

cmd_build() {
  [ -n "${1:-}" ] || set -- release
  build "$@"
  [ "$*" != release ] || say "built: build/release/cairn"
}

cmd_package() {
  own=$(dpkg --print-architecture 2>/dev/null || true)
  case "$*" in
    "" | --arch[\ =]"$own") from=package to=build/packages ;;
    --arch[\ =]arm64) from=arm64 to=build/packages-arm64 ;;
    *) die "package takes only --arch arm64; docs/operating/setup.md#installing says what it makes" ;;
  esac
  packages "$BUILD_PACKAGES"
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
