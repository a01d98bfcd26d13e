# `cairn migrate`: a new member from a running etcd.
cairn_library(migration
  SOURCES final_state.cc follower.cc live_database.cc migration.cc replay.cc source.cc
  DEPS cairn_client cairn_offline)

cairn_test(migration_test SOURCES final_state_test.cc DEPS cairn_migration)
