# `cairn import-zookeeper`.
cairn_library(zookeeper_import
  SOURCES copier.cc from_snapshot.cc import.cc import_command.cc
  DEPS cairn_client cairn_env_posix cairn_monitor cairn_zookeeper_config cairn_zookeeper_filling)
