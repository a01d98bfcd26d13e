# The ready node on any env::Env. src/library gives it a thread and the real system.
cairn_library(node
  SOURCES clients.cc directory.cc driver.cc founding.cc inquiry.cc introduction.cc machine.cc members.cc other_groups.cc
    own_id.cc roster.cc sealed_file.cc session.cc snapshot_transfer.cc user_state.cc
  DEPS cairn_replica cairn_snapshot)

cairn_test(node_sim_test BACKGROUND SOURCES addresses_sim_test.cc calls_sim_test.cc groups_sim_test.cc node_sim_test.cc
  DEPS cairn_node cairn_env_sim)
