find_package(fmt REQUIRED)
find_library(JEMALLOC jemalloc REQUIRED)
add_executable(cairn-scale-bench scale_bench.cc)
target_link_libraries(cairn-scale-bench PRIVATE cairn_objects_manager cairn_objects_client cairn_objects_catalog
  cairn_env_posix cairn_flags fmt::fmt ${JEMALLOC})
