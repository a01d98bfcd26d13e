find_package(yaml-cpp REQUIRED)

# What a process is told to do, and where it keeps it.
cairn_library(config
  SOURCES config.cc config_file.cc data_dir.cc descriptors.cc flag_table.cc flags.cc log_flags.cc login_flags.cc
    jaas.cc memory.cc properties.cc tls_flags.cc zookeeper_flags.cc
    settings_kind.cc zoo_cfg.cc zoo_cfg_access.cc zoo_cfg_keys.cc zoo_cfg_servers.cc
  DEPS cairn_settings cairn_auth_credentials cairn_member cairn_membership cairn_tls cairn_wal cairn_env cairn_base absl::strings yaml-cpp)

cairn_test(config_test
  SOURCES config_test.cc data_dir_test.cc descriptors_test.cc flags_test.cc login_flags_test.cc memory_test.cc
    tls_flags_test.cc
  DEPS cairn_config cairn_env_posix)
cairn_test(config_zookeeper_test SOURCES jaas_test.cc zoo_cfg_test.cc zookeeper_flags_test.cc DEPS cairn_config)
