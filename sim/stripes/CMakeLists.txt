cairn_library(sim_stripes SOURCES gateway.cc site.cc uploads.cc workload.cc
  DEPS cairn_sim cairn_objects_chain cairn_objects_manager)
cairn_plug_in(cairn-sim cairn_sim_stripes)
cairn_test(sim_hard_disks_test SOURCES hard_disks_test.cc DEPS cairn_sim_stripes)

cairn_seeds(stripes 8 48 --stripes)
cairn_seeds(uploads 6 30 --uploads)
cairn_test(sim_uploads_test SOURCES uploads_test.cc DEPS cairn_sim_stripes)
cairn_pinned_seed(uploads_crowded_machine 635036393675 "a repair has put two fragments on one machine" --uploads)
