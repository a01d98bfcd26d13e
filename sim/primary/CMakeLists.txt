cairn_library(sim_primary SOURCES chain.cc client.cc copies.cc run.cc workload.cc DEPS cairn_sim cairn_pair)
cairn_plug_in(cairn-sim cairn_sim_primary)

add_test(NAME sim_pair_seeds COMMAND cairn-sim --pair --seeds 1..12 --quiet --twice-every 6)
set_tests_properties(sim_pair_seeds PROPERTIES LABELS sim ENVIRONMENT ${sim_environment})
cairn_background_tests(sim_pair_seeds)
