# Puts S3's gateway and webhooks on a member. The simulator runs this too.
cairn_library(s3_wiring SOURCES gateways.cc hosted_gateway.cc inner_port.cc
  DEPS cairn_objects_node cairn_s3_gateway cairn_s3_webhooks)

# The service, as the process sees it.
cairn_library(s3_service
  SOURCES bucket_command.cc bucket_room.cc service.cc key_command.cc key_rows.cc webhook_command.cc
    webhook_report.cc restore_call.cc restore_command.cc saved_bucket.cc console_calls.cc console_uploads.cc
  DEPS cairn_s3_config cairn_s3_link cairn_objects_service cairn_s3_wiring cairn_client cairn_frontend cairn_monitor
    cairn_archive cairn_service absl::time
    cairn_console cairn_pages cairn_auth_credentials)
