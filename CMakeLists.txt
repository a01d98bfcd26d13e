cmake_minimum_required(VERSION 3.25)
project(cairn VERSION 0.6.0 LANGUAGES C CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()

# "", "address,undefined" or "thread".
set(CAIRN_SANITIZE "" CACHE STRING "Sanitizers to build with")
option(CAIRN_EXPENSIVE_CHECKS "Check costly invariants in every program, and not only in tests" OFF)
# Never in a build that anybody uses: src/base/mutation.h.
option(CAIRN_MUTATIONS "Known bugs that the simulator can switch on, to show that it finds them" OFF)
option(CAIRN_JOIN_SOURCES "Compile the sources of each target as one file" ON)
# Off, so that the warnings of an untested compiler stop nobody. The environment reaches every build below `./x ci`.
option(CAIRN_WERROR "Warnings are errors" OFF)
if(PROJECT_IS_TOP_LEVEL AND NOT "$ENV{CAIRN_WERROR}" STREQUAL "")
  set_property(CACHE CAIRN_WERROR PROPERTY VALUE $ENV{CAIRN_WERROR})
endif()
# For other projects (docs/using/library.md#building).
include(CMakeDependentOption)
option(CAIRN_RAFT_ONLY "Nothing but the Raft core, for which no package need be installed" OFF)
cmake_dependent_option(CAIRN_SERVER "The program cairn beside the library" ${PROJECT_IS_TOP_LEVEL} "NOT CAIRN_RAFT_ONLY" OFF)
cmake_dependent_option(CAIRN_TLS "TLS for the library; the program always has it" OFF "NOT CAIRN_RAFT_ONLY" OFF)
cmake_dependent_option(CAIRN_INSTALL "Build and install the library" ${PROJECT_IS_TOP_LEVEL} "NOT CAIRN_EXPENSIVE_CHECKS" OFF)
# Another project's tests are its own. The product's objects are the same with and without.
cmake_dependent_option(CAIRN_TESTS "Tests, simulators and benchmarks" ON "CAIRN_SERVER;PROJECT_IS_TOP_LEVEL" OFF)

find_program(CCACHE ccache)
if(CCACHE)
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CCACHE})
endif()
include(cmake/profile.cmake)

list(APPEND CMAKE_MODULE_PATH ${PROJECT_SOURCE_DIR}/cmake)
include(cairn)

if(CAIRN_RAFT_ONLY)
  add_subdirectory(src/base)
  add_subdirectory(src/raft)
  include(cmake/library.cmake)
  return()
endif()

find_package(Threads REQUIRED)
find_package(absl QUIET)
include(CheckIncludeFileCXX)
# Abseil, xxHash and Boost may come from a prefix that the compiler does not search by itself.
if(absl_FOUND)
  get_target_property(CMAKE_REQUIRED_INCLUDES absl::btree INTERFACE_INCLUDE_DIRECTORIES)
endif()
check_include_file_cxx(xxhash.h CAIRN_HAS_XXHASH)
if(NOT absl_FOUND OR NOT CAIRN_HAS_XXHASH)
  unset(CAIRN_HAS_XXHASH CACHE)
  message(FATAL_ERROR "Cairn needs Abseil and xxHash. On Debian or Ubuntu: apt-get install libabsl-dev libxxhash-dev")
endif()
cairn_include_prefix_of(absl::btree)

if(NOT CAIRN_SERVER)
  if(CAIRN_TLS)
    find_package(OpenSSL 3 REQUIRED)
    check_include_file_cxx(boost/nowide/utf/utf.hpp CAIRN_HAS_BOOST)
    if(NOT CAIRN_HAS_BOOST)
      unset(CAIRN_HAS_BOOST CACHE)
      message(FATAL_ERROR "CAIRN_TLS needs Boost's headers. On Debian or Ubuntu: apt-get install libboost-dev")
    endif()
    add_subdirectory(src/net/tls EXCLUDE_FROM_ALL)
  endif()
  foreach(folder base env env/posix env/sim net/transport raft replication/wal replication/snapshot replication/replica
      library/node library)
    add_subdirectory(src/${folder} EXCLUDE_FROM_ALL)
  endforeach()
  include(cmake/library.cmake)
  return()
endif()

# From release 22 on, protobuf needs Abseil's libraries, and only its own files for CMake name them. Debian's has none.
find_package(Protobuf CONFIG QUIET)
if(NOT Protobuf_FOUND)
  find_package(Protobuf MODULE REQUIRED)
endif()
cairn_include_prefix_of(protobuf::libprotobuf)
find_package(PkgConfig REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(yaml-cpp REQUIRED)
# Release 0.8 has renamed the target. The linker would take the old name for a library in its own folders.
if(NOT TARGET yaml-cpp)
  add_library(yaml-cpp ALIAS yaml-cpp::yaml-cpp)
endif()

set(folders
  base env env/posix env/posix/guard env/posix/replay env/sim raft
  net/tls net/bridge net/transport net/http net/relay net/framing
  replication/wal replication/snapshot replication/replica
  library/node library
  store/mvcc store/alarm store/auth store/auth/login store/lease convert
  cluster/background cluster/membership cluster/version cluster/monitor cluster/placement cluster/trust cluster/apply
  cluster/archive cluster/leader cluster/witness cluster/member cluster/datadir
  objects services config operations
  program/server program/witness program/data_node program/cli)
list(TRANSFORM folders PREPEND src/)
list(PREPEND folders proto)
if(PROJECT_IS_TOP_LEVEL)
  list(APPEND folders tools)
endif()
if(CAIRN_TESTS)
  find_package(GTest REQUIRED)
  pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)
  enable_testing()
  list(APPEND folders sim tests bench fuzz examples/queue_service)
endif()
# Here, or it would move with CAIRN_TESTS, and the product would be compiled again.
cairn_precompile(server)
foreach(folder ${folders})
  add_subdirectory(${folder})
endforeach()
include(cmake/library.cmake)

# No simulator runs this code.
if(CAIRN_SANITIZE AND PROJECT_IS_TOP_LEVEL)
  cairn_optimize_little(cairn cairn-next cairn_backup_commands cairn_cli cairn_client cairn_grpc_client cairn_etcd_migration
    cairn_etcd_restore cairn_logging cairn_monitor cairn_offline cairn_server cairn_status cairn_witness_process
    mvcc_bench wal_bench watch_bench)
  if(CAIRN_TESTS)
    cairn_optimize_little(cairn-load cairn-http-echo cairn-lease-bench cairn-node-bench)
  endif()
endif()

include(cmake/units.cmake)
cairn_precompile_for_libraries()
# It lists the archives of the program, so the units must exist.
if(PROJECT_IS_TOP_LEVEL)
  add_subdirectory(packaging)
endif()
