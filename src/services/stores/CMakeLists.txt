# `cairn store`.
cairn_library(stores
  SOURCES prefix_filter.cc store_backup.cc store_command.cc store_flags.cc
  DEPS cairn_grpc_client cairn_members cairn_etcd_restore cairn_monitor cairn_placement)
