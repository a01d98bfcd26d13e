# The flags of the service, zoo.cfg and the JAAS file.
cairn_library(zookeeper_config
  SOURCES flag_table.cc jaas.cc properties.cc zoo_cfg.cc zoo_cfg_access.cc zoo_cfg_keys.cc zoo_cfg_servers.cc
    zookeeper_flags.cc
  DEPS cairn_settings)

cairn_test(zookeeper_config_test
  SOURCES jaas_test.cc zoo_cfg_test.cc zookeeper_flags_test.cc
  DEPS cairn_zookeeper_config cairn_config)
