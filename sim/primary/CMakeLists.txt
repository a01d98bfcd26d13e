cairn_library(sim_primary SOURCES chain.cc client.cc copies.cc run.cc workload.cc DEPS cairn_sim cairn_pair)
cairn_plug_in(cairn-sim cairn_sim_primary)

cairn_seeds(pair 26 122 --pair)
cairn_seeds(pair_lanes 2 8 --pair --group-loops 4)
# The cluster refuses the last batch of a primary that is stopping.
add_test(NAME sim_pair_refused_while_stopping COMMAND cairn-sim --pair --seed 1798500229038 --quiet)
set_tests_properties(sim_pair_refused_while_stopping PROPERTIES LABELS sim)
# Impatient clients would overload the primary for good.
add_test(NAME sim_pair_overload COMMAND cairn-sim --pair --seed 590824071459 --quiet)
set_tests_properties(sim_pair_overload PROPERTIES LABELS sim)
