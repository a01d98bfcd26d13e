# `cairn migrate`: a new member or a named store from a running etcd.
cairn_library(etcd_migration
  SOURCES command.cc final_state.cc follower.cc into_store.cc live_database.cc migration.cc replay.cc source.cc
  DEPS cairn_grpc_client cairn_etcd_restore cairn_new_member cairn_stores)

cairn_test(etcd_migration_test SOURCES final_state_test.cc DEPS cairn_etcd_migration)
