# `cairn user`, and the calls for it and for the console's page.
cairn_library(users
  SOURCES closing.cc console_users.cc limits.cc right.cc user_calls.cc user_command.cc
    console_credentials.cc strangers_service.cc
  DEPS cairn_apply cairn_auth cairn_console cairn_etcd_service cairn_grpc_client cairn_monitor
    cairn_placement cairn_proto cairn_s3_protocol
    cairn_common_operations cairn_s3_service)
cairn_test(users_test SOURCES right_test.cc DEPS cairn_users)

add_subdirectory(account)
add_subdirectory(signon)
