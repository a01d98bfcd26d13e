cairn_library(sim_disks
  SOURCES keeper.cc layout.cc machines.cc workload.cc
  DEPS cairn_sim_objects)
cairn_plug_in(cairn-sim cairn_sim_disks)

cairn_seeds(disks 4 45 --disks)
cairn_seeds(disks_lanes 1 5 --disks --group-loops 4)
