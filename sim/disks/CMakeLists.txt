cairn_library(sim_disks
  SOURCES keeper.cc layout.cc machines.cc workload.cc
  DEPS cairn_sim_objects)
cairn_plug_in(cairn-sim cairn_sim_disks)

add_test(NAME sim_disks_seeds COMMAND cairn-sim --disks --seeds 1..4 --quiet --twice-every 4)
set_tests_properties(sim_disks_seeds PROPERTIES LABELS sim ENVIRONMENT ${sim_environment})
cairn_background_tests(sim_disks_seeds)
