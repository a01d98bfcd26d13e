# For processes that are not members: data nodes and workers.
cairn_library(external_client SOURCES external_client.cc node_renewal.cc
  DEPS cairn_frontend cairn_http cairn_objects_remote cairn_settings cairn_membership cairn_tls)

cairn_library(objects_config SOURCES flags.cc DEPS cairn_settings cairn_membership cairn_env)

# The service, and what operators do with disks, data nodes, tokens and the master key.
cairn_library(objects_admin
  SOURCES commands.cc disk_command.cc disk_orders.cc master_key.cc operator_calls.cc report.cc service.cc
    token_command.cc
  DEPS cairn_client cairn_frontend cairn_monitor cairn_objects_config cairn_objects_node cairn_objects_remote
    cairn_service absl::time)

cairn_test(objects_admin_test SOURCES flags_test.cc operator_calls_test.cc
  DEPS cairn_objects_admin cairn_config cairn_etcd_kind cairn_env_sim)
