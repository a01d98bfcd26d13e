cairn_library(sim_stripes SOURCES gateway.cc site.cc uploads.cc workload.cc
  DEPS cairn_sim cairn_objects_chain cairn_objects_manager)
cairn_plug_in(cairn-sim cairn_sim_stripes)
cairn_test(sim_hard_disks_test SOURCES hard_disks_test.cc DEPS cairn_sim_stripes)

cairn_seeds(stripes 8 48 --stripes)
cairn_seeds(uploads 6 30 --uploads)
cairn_test(sim_uploads_test SOURCES uploads_test.cc DEPS cairn_sim_stripes)
# A repair puts two fragments on one machine. The next round must wait until they are spread.
add_test(NAME sim_uploads_crowded_machine COMMAND cairn-sim --uploads --seed 635036393675 --quiet)
set_tests_properties(sim_uploads_crowded_machine PROPERTIES LABELS sim)
