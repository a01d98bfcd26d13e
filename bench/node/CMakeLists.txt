add_executable(cairn-node-bench node_bench.cc)
add_executable(cairn-large-state large_state.cc)
# Where the installed library is built, that is what they measure.
foreach(program cairn-node-bench cairn-large-state)
  target_link_libraries(${program} PRIVATE $<IF:$<BOOL:${CAIRN_INSTALL}>,cairn_static,cairn::raft> cairn_flags)
endforeach()
