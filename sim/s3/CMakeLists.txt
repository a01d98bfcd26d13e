cairn_library(sim_s3
  SOURCES archivist.cc client.cc historian.cc producer.cc quitter.cc run.cc subscriber.cc workload.cc
  DEPS cairn_sim_objects)
cairn_plug_in(cairn-sim cairn_sim_s3)

cairn_seeds(s3 4 38 --s3)
cairn_seeds(s3_lanes 1 7 --s3 --group-loops 4)
