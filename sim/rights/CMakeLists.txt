cairn_library(sim_rights
  SOURCES operator.cc probes.cc run.cc workload.cc
  DEPS cairn_sim_objects cairn_mount_client cairn_mount_wiring cairn_sharding_gateway cairn_sharding_reshard
    cairn_volumes_session cairn_volumes_wiring cairn_zookeeper_client cairn_zookeeper_wiring)
cairn_plug_in(cairn-sim cairn_sim_rights)
cairn_seeds(rights 3 20 --rights)
cairn_seeds(rights_lanes 2 6 --rights --group-loops 4)
