# Brings the cluster's users into each store.
cairn_library(user_copies SOURCES user_copies.cc DEPS cairn_etcd_wiring)

# `cairn user`, and the console's calls for users.
cairn_library(users
  SOURCES closing.cc console_users.cc right.cc user_calls.cc user_command.cc
  DEPS cairn_apply cairn_auth cairn_console cairn_etcd_service cairn_grpc_client cairn_monitor
    cairn_placement cairn_proto cairn_s3_protocol)
cairn_test(users_test SOURCES right_test.cc DEPS cairn_users)
