# A member or a named store from a database of etcd: a backup, or the directory that etcd's tools have restored.
cairn_library(etcd_restore
  SOURCES backup_file.cc backup_history.cc backup_records.cc conversion.cc etcd_log.cc filled_member.cc restore.cc
    seeder.cc without_keys.cc
  DEPS cairn_archive cairn_auth_credentials cairn_boost_json cairn_datadir cairn_etcd_backup cairn_etcd_state)

cairn_test(etcd_restore_test
  SOURCES conversion_test.cc restore_test.cc
  DEPS cairn_etcd_restore cairn_etcd_kind cairn_env_sim)
