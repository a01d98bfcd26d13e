# For processes that are not members: data nodes and workers.
cairn_library(external_client SOURCES external_client.cc node_renewal.cc
  DEPS cairn_frontend cairn_http cairn_objects_remote cairn_settings cairn_membership cairn_tls)

cairn_library(objects_config SOURCES flags.cc DEPS cairn_settings cairn_membership cairn_env)

# The service, as the process sees it.
cairn_library(objects_service
  SOURCES report.cc service.cc
  DEPS cairn_client cairn_frontend cairn_monitor cairn_objects_config cairn_objects_node cairn_objects_remote
    cairn_service cairn_traffic absl::time)

cairn_test(objects_flags_test SOURCES flags_test.cc
  DEPS cairn_objects_service cairn_config cairn_env_sim)
