# Where the installed library is built, that is what it measures.
add_executable(cairn-node-bench node_bench.cc)
target_link_libraries(cairn-node-bench PRIVATE $<IF:$<BOOL:${CAIRN_INSTALL}>,cairn_static,cairn::raft> cairn_flags)
