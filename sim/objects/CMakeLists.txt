cairn_library(sim_objects
  SOURCES caller.cc inspector.cc records.cc store_run.cc
  DEPS cairn_sim cairn_s3_wiring)
