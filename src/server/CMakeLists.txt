# A member without data asks the others who it is, or whether it has run before.
cairn_library(first_start
  SOURCES first_start.cc joining.cc
  DEPS cairn_config cairn_membership cairn_transport)

# What `cairn status`, `cairn store` and the status page ask.
cairn_library(status_front_end
  SOURCES status_access.cc status_front_end.cc status_source.cc stores_service.cc
  DEPS cairn_etcd_wiring cairn_monitor cairn_offline)

# The log of the process.
cairn_library(server_log
  SOURCES log_file.cc log_line.cc log_names.cc log_output.cc log_sink.cc trouble_log.cc
  DEPS cairn_member)

# The process: a member with its front ends.
cairn_library(server
  SOURCES server.cc
  DEPS cairn_first_start cairn_status_front_end cairn_offline cairn_config cairn_http cairn_member_rocksdb
    cairn_server_log cairn_zookeeper_ports)

cairn_test(server_test
  SOURCES first_start_sim_test.cc first_start_test.cc joining_test.cc log_sink_test.cc trouble_log_sim_test.cc
  DEPS cairn_server_log cairn_env_sim cairn_server cairn_proto)
