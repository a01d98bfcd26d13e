cairn_library(lease
  SOURCES entries.cc expiry_order.cc held_keys.cc keeper.cc lessor.cc query.cc
  DEPS cairn_mvcc cairn_env cairn_base absl::btree absl::flat_hash_map)

cairn_test(lease_test BACKGROUND SOURCES codec_test.cc held_keys_test.cc keeper_test.cc lessor_test.cc
  DEPS cairn_lease cairn_env_sim)
