cairn_library(version SOURCES version_keeper.cc versions.cc
  DEPS cairn_background cairn_membership cairn_replica cairn_mvcc cairn_base)

cairn_test(version_test SOURCES versions_test.cc DEPS cairn_version cairn_env_sim)
