# The file that `cairn backup` writes, and the state of a store in it.
cairn_library(archive SOURCES file.cc saved_records.cc state.cc
  DEPS cairn_alarm cairn_auth cairn_mvcc cairn_placement cairn_proto)

cairn_test(archive_test SOURCES archive_test.cc DEPS cairn_archive cairn_env_sim)
