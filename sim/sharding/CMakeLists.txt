cairn_library(sim_sharding
  SOURCES checker.cc client.cc member.cc run.cc workload.cc
  DEPS cairn_sim cairn_sharding_gateway cairn_sharding_reshard)
cairn_plug_in(cairn-sim cairn_sim_sharding)

add_test(NAME sim_sharding_seeds COMMAND cairn-sim --sharding --seeds 1..10 --quiet --twice-every 8)
set_tests_properties(sim_sharding_seeds PROPERTIES LABELS sim ENVIRONMENT ${sim_environment})
cairn_background_tests(sim_sharding_seeds)
