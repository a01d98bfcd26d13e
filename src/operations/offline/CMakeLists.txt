# What `cairn recover`, `cairn verify` and `cairn restore` do with the files of a member that does not run.
cairn_library(offline
  SOURCES kept_site.cc kept_state.cc lone_member.cc lone_shards.cc lone_stores.cc offline.cc restore_archive.cc
    commands.cc
  DEPS absl::time cairn_archive cairn_config cairn_datadir cairn_etcd_restore cairn_etcd_state
    cairn_member_files cairn_monitor cairn_sharding_recovery
    cairn_env_question cairn_service)

cairn_test(offline_test
  SOURCES lone_member_test.cc lone_shards_test.cc restore_archive_test.cc
  DEPS cairn_offline cairn_etcd_kind cairn_env_sim)
