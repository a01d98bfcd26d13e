find_package(CLI11 REQUIRED)
find_library(JEMALLOC jemalloc REQUIRED)
add_executable(cairn-lease-bench lease_bench.cc)
target_link_libraries(cairn-lease-bench PRIVATE cairn_etcd_kind cairn_member_files cairn_env_posix cairn_proto cairn_flags
  CLI11::CLI11 ${JEMALLOC})
