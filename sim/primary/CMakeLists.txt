cairn_library(sim_primary SOURCES chain.cc client.cc copies.cc run.cc workload.cc DEPS cairn_sim cairn_pair)
cairn_plug_in(cairn-sim cairn_sim_primary)

cairn_seeds(pair 26 122 --pair)
cairn_seeds(pair_lanes 2 8 --pair --group-loops 4)
cairn_pinned_seed(pair_refused_while_stopping 1798500229038 "a primary is deposed while it stops" --pair)
