cairn_library(sim_zookeeper_checkers
  SOURCES check_answers.cc check_events.cc check_recipes.cc check_sessions.cc dialogue.cc model.cc replay.cc
  DEPS cairn_sim_checkers cairn_zookeeper_machine absl::strings fmt::fmt)
cairn_test(sim_zookeeper_test SOURCES checkers_test.cc DEPS cairn_sim_zookeeper_checkers cairn_zookeeper_client)

cairn_library(sim_zookeeper
  SOURCES clients.cc explorers.cc program.cc recipes.cc run.cc tap.cc workload.cc
  DEPS cairn_sim cairn_sim_zookeeper_checkers cairn_zookeeper_client cairn_zookeeper_wiring)
cairn_plug_in(cairn-sim cairn_sim_zookeeper)

cairn_seeds(zookeeper 26 245 --zookeeper)
cairn_seeds(zookeeper_lanes 4 25 --zookeeper --group-loops 4)
cairn_pinned_seed(zookeeper_old_watch 394 "a waiter gets an event from its last round" --zookeeper)
