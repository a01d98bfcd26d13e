cairn_library(sim_sharding
  SOURCES checker.cc client.cc member.cc run.cc workload.cc
  DEPS cairn_sim cairn_sharding_gateway cairn_sharding_reshard)
cairn_plug_in(cairn-sim cairn_sim_sharding)

cairn_seeds(sharding 7 54 --sharding)
cairn_seeds(sharding_lanes 4 12 --sharding --group-loops 4)
