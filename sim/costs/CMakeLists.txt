cairn_library(sim_costs SOURCES workload.cc DEPS cairn_sim)
cairn_plug_in(cairn-sim cairn_sim_costs)

cairn_seeds(costs 1 8 --costs)
cairn_seeds(costs_lanes 1 2 --costs --group-loops 4)
cairn_pinned_seed(costs_repeated_round 1 "a round is in the log twice" --costs --group-loops 4)
