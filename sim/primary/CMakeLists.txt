cairn_library(sim_primary SOURCES chain.cc client.cc copies.cc run.cc workload.cc DEPS cairn_sim cairn_pair)
cairn_plug_in(cairn-sim cairn_sim_primary)

cairn_seeds(pair 28 130 --pair)
