# `cairn user`.
cairn_library(etcd_users
  SOURCES closing.cc right.cc user_calls.cc user_command.cc
  DEPS cairn_apply cairn_auth cairn_etcd_client cairn_monitor cairn_proto)
cairn_test(etcd_users_test SOURCES right_test.cc DEPS cairn_etcd_users)
