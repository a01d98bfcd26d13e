# An exhaustive search of small worlds of the core (explorer.h), of an extent (extent_model.h), and of sites
# (sites_model.h, race_model.h).
# Random walks through the protocol of a sharded store (sharding_model.h).
cairn_library(model SOURCES explorer.cc extent_model.cc fingerprint.cc scenarios.cc
  sharding_model.cc spec.cc world.cc
  DEPS cairn_raft cairn_raft_testing absl::flat_hash_set)
cairn_library(sites_model SOURCES race_model.cc sites_model.cc DEPS cairn_standby_protocol absl::flat_hash_set)
cairn_test(model_test BACKGROUND LABELS long
  SOURCES extent_model_test.cc model_test.cc sharding_model_test.cc sites_model_test.cc
  DEPS cairn_model cairn_sites_model)
add_executable(cairn-model main.cc)
target_link_libraries(cairn-model PRIVATE cairn_model cairn_sites_model cairn_flags)
