# How the commands of `cairn` reach a running cluster.
cairn_library(client
  SOURCES dialer.cc from_file.cc http_fetch.cc options.cc output.cc own_calls.cc
  DEPS cairn_client_file cairn_service cairn_settings cairn_env_posix cairn_env_question cairn_membership cairn_monitor cairn_tls
    absl::strings)
