# What `cairn status`, `cairn store`, `cairn backup` and the status page ask.
cairn_library(admin
  SOURCES backup_times.cc backup_readings.cc backup_service.cc balance.cc balancer.cc client_port.cc lookout.cc
    raft_view.cc status_access.cc status_service.cc status_source.cc stores_service.cc strangers_service.cc
    console.cc console_audit.cc console_credentials.cc
    applicants.cc member_changes.cc members_service.cc settings_report.cc settings_service.cc
  DEPS cairn_config cairn_etcd_client cairn_etcd_restore cairn_etcd_service cairn_monitor cairn_objects_node cairn_sharding_order cairn_tls
    cairn_logging cairn_s3_service)

cairn_test(admin_test SOURCES backup_times_test.cc balance_test.cc settings_report_test.cc DEPS cairn_admin cairn_env_sim)
