# etcd's API on a sharded store: at the member that takes a call, and at the copies of the shards.
cairn_library(sharding_gateway
  SOURCES converter.cc gateway.cc gateways.cc identities.cc job.cc merged_watch.cc overlay.cc paced_read.cc
    protocol.cc range_read.cc reads.cc replay.cc root_calls.cc round.cc shard_parts.cc shard_reads.cc
    shard_watches.cc shard_writes.cc turn_wait.cc two_phase.cc watch_call.cc writes.cc
  DEPS cairn_background cairn_sharding_order cairn_router)

cairn_test(sharding_gateway_test
  SOURCES merged_watch_test.cc own_writes_test.cc
  DEPS cairn_sharding_gateway cairn_etcd_kind cairn_env_sim)
