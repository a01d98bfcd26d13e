# One order of revisions over all shards, and the calls between members that it needs.
cairn_library(sharding_order
  SOURCES call_link.cc callee.cc caller.cc gate_command.cc member_calls.cc order.cc root_leader.cc shard_leader.cc
          store_client.cc
  DEPS cairn_sharding_state cairn_frontend cairn_member cairn_relay)

cairn_test(sharding_order_test
  SOURCES calls_test.cc order_test.cc write_budget_test.cc
  DEPS cairn_sharding_order cairn_etcd_kind cairn_proto cairn_env_sim)
