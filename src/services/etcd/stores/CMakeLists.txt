# `cairn store`.
cairn_library(etcd_stores
  SOURCES prefix_filter.cc store_backup.cc store_command.cc store_flags.cc
  DEPS cairn_etcd_client cairn_etcd_members cairn_etcd_restore cairn_monitor cairn_placement)
