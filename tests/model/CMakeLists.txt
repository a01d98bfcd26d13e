# An exhaustive search of small worlds of the core, see explorer.h.
cairn_library(model SOURCES explorer.cc fingerprint.cc scenarios.cc spec.cc world.cc
  DEPS cairn_raft cairn_raft_testing absl::flat_hash_set)
cairn_test(model_test BACKGROUND SOURCES model_test.cc DEPS cairn_model)
add_executable(cairn-model main.cc)
target_link_libraries(cairn-model PRIVATE cairn_model cairn_flags)
