# What a process is told to do, and where it keeps it.
cairn_library(config
  SOURCES config.cc data_dir.cc descriptors.cc flag_table.cc log_flags.cc memory.cc setting_rules.cc tls_flags.cc
    member_flags.cc
  DEPS cairn_settings cairn_datadir cairn_member cairn_membership cairn_tls cairn_wal cairn_env cairn_base absl::strings yaml-cpp)

cairn_test(config_test
  SOURCES config_test.cc data_dir_test.cc descriptors_test.cc memory_test.cc tls_flags_test.cc
  DEPS cairn_config cairn_env_posix)
