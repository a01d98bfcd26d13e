# What `cairn status`, `cairn store`, `cairn backup` and the status page ask.
cairn_library(admin
  SOURCES backup_times.cc backup_readings.cc backup_service.cc balance.cc balancer.cc client_port.cc host_monitor.cc
    raft_view.cc running_services.cc status_access.cc status_service.cc status_source.cc stores_service.cc
    strangers_service.cc
    applicants.cc member_changes.cc members_service.cc settings_report.cc settings_service.cc
  DEPS cairn_config cairn_grpc_client cairn_etcd_restore cairn_etcd_service cairn_monitor cairn_objects_node cairn_sharding_order cairn_tls
    cairn_console_server cairn_logging cairn_pages cairn_router cairn_s3_service cairn_users)

cairn_test(admin_test SOURCES backup_times_test.cc balance_test.cc settings_report_test.cc DEPS cairn_admin cairn_env_sim)
