cairn_library(sim_costs SOURCES workload.cc DEPS cairn_sim)
cairn_plug_in(cairn-sim cairn_sim_costs)

cairn_seeds(costs 1 8 --costs)
cairn_seeds(costs_lanes 1 2 --costs --group-loops 4)
# A round of the queue times out, and is sent again many times.
add_test(NAME sim_costs_repeated_round COMMAND cairn-sim --costs --group-loops 4 --seed 137416755002 --quiet)
set_tests_properties(sim_costs_repeated_round PROPERTIES LABELS sim)
