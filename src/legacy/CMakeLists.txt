cairn_library(legacy_start
  SOURCES start/old_members.cc
  DEPS cairn_config cairn_offline cairn_transport)
