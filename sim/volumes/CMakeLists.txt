cairn_library(sim_volumes
  SOURCES ledger.cc program.cc run.cc workload.cc
  DEPS cairn_sim cairn_service_store cairn_volumes_session cairn_volumes_wiring)
cairn_plug_in(cairn-sim cairn_sim_volumes)

cairn_seeds(volumes 23 210 --volumes)
cairn_seeds(volumes_lanes 3 15 --volumes --group-loops 4)
