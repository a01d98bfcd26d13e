# Whom a cluster from `cairn init` trusts. src/operations/trust acts on it.
cairn_library(trust SOURCES change.cc logins.cc record.cc DEPS cairn_auth cairn_membership cairn_mvcc cairn_base)

cairn_test(trust_test SOURCES change_test.cc DEPS cairn_trust cairn_apply cairn_env_sim)
