# What a member learns from the others before it starts: who it is, whether it has run before, and what they run.
cairn_library(first_start
  SOURCES first_start.cc joining.cc old_cluster.cc vacancy.cc
  DEPS cairn_config cairn_membership cairn_transport)

# The process: a member with its services.
cairn_library(server
  SOURCES budgets.cc hand_over.cc probes.cc server.cc stranded_copies.cc
  DEPS cairn_first_start cairn_operations cairn_offline cairn_config cairn_http cairn_member_files
    cairn_logging cairn_standby)

cairn_test(server_test
  SOURCES first_start_sim_test.cc joining_test.cc old_cluster_test.cc stop_sim_test.cc
  DEPS cairn_env_sim cairn_server cairn_proto)
