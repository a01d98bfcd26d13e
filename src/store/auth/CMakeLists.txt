cairn_library(auth
  SOURCES cluster_copy.cc directory.cc intervals.cc records.cc signed_on.cc
  DEPS cairn_mvcc cairn_base)

cairn_test(auth_test SOURCES directory_test.cc intervals_test.cc DEPS cairn_auth cairn_env_sim)
