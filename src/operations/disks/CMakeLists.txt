# What operators do with disks, data nodes, tokens and the master key.
cairn_library(disks
  SOURCES commands.cc disk_command.cc disk_orders.cc key_rotation.cc operator_calls.cc service.cc token_command.cc
  DEPS cairn_client cairn_objects_service absl::time)

cairn_test(disks_test SOURCES operator_calls_test.cc DEPS cairn_disks cairn_config cairn_etcd_kind cairn_env_sim)
