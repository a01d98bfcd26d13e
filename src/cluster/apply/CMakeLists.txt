# What the state machines of all kinds of store share. src/services/etcd/state has the tests that need commands.
cairn_library(apply
  SOURCES applier.cc common_commands.cc fence.cc file_rights.cc site.cc version_applier.cc
  DEPS cairn_alarm cairn_auth cairn_lease cairn_membership cairn_placement cairn_trust cairn_version cairn_replica cairn_mvcc cairn_base)

cairn_test(apply_test SOURCES records_test.cc settings_applier_test.cc site_test.cc DEPS cairn_apply cairn_mvcc cairn_env_sim)
