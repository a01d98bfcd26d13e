# Included by ../CMakeLists.txt.
list(APPEND targets sharding/commands.cc sharding/questions.cc sharding/resharding.cc)
list(APPEND whole_libraries cairn_sharding_order)

cairn_fuzzed_files(shard_commands services/sharding/state/clip_txn.cc services/sharding/state/commands.cc
  services/sharding/state/feed.cc services/sharding/state/footprint.cc services/sharding/state/import.cc
  services/sharding/state/parts.cc services/sharding/state/shards.cc services/etcd/state/txn/late_txn.cc
  services/etcd/state/request_records.cc)
