cairn_library(snapshot
  SOURCES fetch.cc incoming_folder.cc piece_server.cc piece_window.cc snapshot.cc
  DEPS cairn_base cairn_env absl::any_invocable)

cairn_test(snapshot_test
  SOURCES snapshot_sim_test.cc snapshot_test.cc
  DEPS cairn_snapshot cairn_env_sim)
