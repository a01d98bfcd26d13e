# Fills a tree through a session, for `cairn import-zookeeper` and the restore of the AdminServer.
cairn_library(zookeeper_filling
  SOURCES side.cc snapshot_calls.cc target.cc
  DEPS cairn_zookeeper_backup cairn_zookeeper_client)
