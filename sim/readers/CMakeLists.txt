cairn_library(sim_readers SOURCES workload.cc DEPS cairn_sim)
cairn_plug_in(cairn-sim cairn_sim_readers)

cairn_seeds(readers 4 24 --readers)
cairn_seeds(readers_lanes 1 3 --readers --group-loops 4)
