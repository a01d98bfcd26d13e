# An exhaustive search of small worlds of the core (explorer.h), and of an extent (extent_model.h).
cairn_library(model SOURCES explorer.cc extent_model.cc fingerprint.cc scenarios.cc spec.cc world.cc
  DEPS cairn_raft cairn_raft_testing absl::flat_hash_set)
cairn_test(model_test BACKGROUND SOURCES extent_model_test.cc model_test.cc DEPS cairn_model)
add_executable(cairn-model main.cc)
target_link_libraries(cairn-model PRIVATE cairn_model cairn_flags)
