cairn_library(sim_costs SOURCES workload.cc DEPS cairn_sim)
cairn_plug_in(cairn-sim cairn_sim_costs)

cairn_seeds(costs 2 10 --costs)
