# The flags of the service.
cairn_library(etcd_config
  SOURCES etcd_flags.cc flag_table.cc login_flags.cc
  DEPS cairn_settings cairn_auth_credentials cairn_placement)

cairn_test(etcd_config_test SOURCES etcd_flags_test.cc login_flags_test.cc DEPS cairn_etcd_config cairn_config)
