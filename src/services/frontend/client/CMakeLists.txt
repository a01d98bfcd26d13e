# How the commands of `cairn` reach a running cluster.
cairn_library(client
  SOURCES dialer.cc from_file.cc http_fetch.cc options.cc output.cc
  DEPS cairn_live_file cairn_service cairn_settings cairn_env_posix cairn_env_question cairn_membership cairn_monitor cairn_tls
    cairn_http1_client absl::strings)

# Calls with etcd's protocol and login.
cairn_library(grpc_client SOURCES blocking_client.cc client.cc endpoint_list.cc
  DEPS cairn_client cairn_etcd_errors cairn_http)
cairn_test(grpc_client_test SOURCES client_test.cc DEPS cairn_grpc_client)
