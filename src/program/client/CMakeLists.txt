# How the commands of `cairn` call a running cluster.
cairn_library(client
  SOURCES client.cc dialer.cc http_get.cc options.cc
  DEPS cairn_service cairn_settings cairn_env_posix cairn_etcd_errors cairn_http cairn_membership cairn_tls absl::strings)

cairn_test(client_test SOURCES client_test.cc DEPS cairn_client)
