# `cairn import-zookeeper`.
cairn_library(zookeeper_import
  SOURCES copier.cc from_snapshot.cc import.cc side.cc snapshot_calls.cc target.cc
  DEPS cairn_zookeeper_backup cairn_zookeeper_client)
