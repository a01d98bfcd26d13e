cairn_library(sim_volumes
  SOURCES ledger.cc program.cc run.cc workload.cc
  DEPS cairn_sim cairn_volumes_session cairn_volumes_wiring)
cairn_plug_in(cairn-sim cairn_sim_volumes)

add_test(NAME sim_volumes_seeds COMMAND cairn-sim --volumes --seeds 1..10 --quiet --twice-every 8)
set_tests_properties(sim_volumes_seeds PROPERTIES LABELS sim ENVIRONMENT ${sim_environment})
cairn_background_tests(sim_volumes_seeds)
