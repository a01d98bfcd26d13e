# `cairn status`, `cairn raft`, and the console with its pages of the status.
cairn_library(status
  SOURCES console.cc host_monitor.cc inquiry.cc raft_command.cc raft_view.cc restart_watch.cc status_access.cc
    status_command.cc status_service.cc status_source.cc
  DEPS cairn_backup_service cairn_common_operations cairn_console cairn_console_audit cairn_etcd_json cairn_monitor
    cairn_objects_node cairn_settings_service cairn_sharding_order cairn_users)
