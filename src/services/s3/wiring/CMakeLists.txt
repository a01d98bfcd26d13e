# Puts the object store and S3's gateway on a member. The simulator runs this too.
cairn_library(s3_wiring SOURCES gateways.cc hosted_gateway.cc inner_port.cc
  DEPS cairn_objects_node cairn_s3_gateway cairn_s3_webhooks)

# For processes that are not members: data nodes and workers.
cairn_library(s3_external_client SOURCES external_client.cc node_renewal.cc
  DEPS cairn_frontend cairn_http cairn_objects_remote cairn_settings cairn_membership cairn_tls)

# The service, as the process sees it.
cairn_library(s3_service
  SOURCES data_node_command.cc disk_command.cc disk_orders.cc objects_command.cc operator_calls.cc report.cc service.cc
    key_command.cc key_rows.cc webhook_command.cc webhook_report.cc
    restore_call.cc restore_command.cc saved_bucket.cc token_command.cc master_key.cc
    console_calls.cc console_uploads.cc
  DEPS cairn_s3_config cairn_s3_link cairn_s3_external_client cairn_s3_wiring cairn_client cairn_frontend cairn_monitor
    cairn_archive cairn_service absl::time
    cairn_console cairn_auth_credentials)

cairn_test(s3_wiring_test SOURCES operator_calls_test.cc DEPS cairn_s3_service cairn_etcd_kind cairn_env_sim)
