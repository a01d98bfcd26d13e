cairn_library(sim_sites_history SOURCES history.cc DEPS cairn_base)
cairn_test(sim_sites_test SOURCES history_test.cc DEPS cairn_sim_sites_history)

cairn_library(sim_sites
  SOURCES auditor.cc faults.cc judge.cc line.cc machine.cc operator.cc run.cc share.cc stages.cc workload.cc writer.cc
  DEPS cairn_sim_objects cairn_sim_sites_history cairn_cli cairn_server)
cairn_plug_in(cairn-sim cairn_sim_sites)

cairn_seeds(sites 4 40 --sites)
