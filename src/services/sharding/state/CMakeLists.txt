# The state machines of a sharded store's root and shards, and their formats.
cairn_library(sharding_state
  SOURCES clip_txn.cc commands.cc feed.cc footprint.cc import.cc import_applier.cc parts.cc root_machine.cc
    shard_machine.cc shards.cc stored_parts.cc voting.cc
  DEPS cairn_etcd_state absl::btree)

cairn_test(sharding_state_test BACKGROUND
  SOURCES formats_test.cc machines_test.cc shards_test.cc
  DEPS cairn_sharding_state cairn_env_sim)
