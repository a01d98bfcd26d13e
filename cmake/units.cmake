# Libraries that are compiled together, as one unit. Each unit pays some seconds for headers and templates, however
# small it is. But a change of one file compiles its whole unit, so keep each below about 20 seconds.
#
# A library that is in no row is a unit of its own. So must be those that go into shared libraries.
# The units must not need each other in a circle.

cairn_unit(children env_child env_folder env_guard env_machine env_question env_replay env_usage)
cairn_unit(relay call_audit etcd_errors relay)
cairn_unit(common_state alarm apply auth background leader lease membership placement trust version witness)
cairn_unit(member datadir member member_parts service_store)
cairn_unit(login auth_credentials auth_login frontend)
cairn_unit(settings client etcd_config objects_config s3_config service settings zookeeper_config)

cairn_unit(objects_records objects_catalog objects_client objects_ledger)
cairn_unit(objects_bytes objects_chain objects_disk objects_token)
cairn_unit(objects_manager objects_backup objects_check objects_manager)
cairn_unit(objects_node objects_node objects_remote)

cairn_unit(etcd_files archive bolt etcd_backup etcd_restore)
cairn_unit(etcd_wiring etcd_json etcd_kind etcd_wiring router)
cairn_unit(etcd_commands grpc_client etcd_service new_member)
cairn_unit(jobs_tasks jobs_spec jobs_programs jobs_sandbox jobs_local jobs_core)  # last, as its Split hides that of base
cairn_unit(jobs_members jobs_api jobs_hosted jobs_planner jobs_records)
cairn_unit(jobs_commands jobs_cluster jobs_service jobs_worker jobs_worker_command)
cairn_unit(mount_client mount_client mount_fuse mount_tree mount_wire)
cairn_unit(mount_members mount_cleaner mount_gateway mount_machine)
cairn_unit(mount_wiring mount_service mount_wiring)
cairn_unit(primary pair pair_records primary primary_service)
cairn_unit(s3_protocol s3_form s3_link s3_protocol)
cairn_unit(s3_gateway s3_gateway s3_webhooks s3_wiring)
cairn_unit(s3_commands data_node external_client objects_service s3_service)
cairn_unit(sharding_order sharding_order sharding_state)
cairn_unit(sharding_reshard sharding_reshard sharding_service)
cairn_unit(volumes volumes_api volumes_service volumes_state volumes_wiring)
cairn_unit(zookeeper zookeeper_api zookeeper_machine zookeeper_tree zookeeper_wiring)
cairn_unit(zookeeper_tools zookeeper_admin zookeeper_backup zookeeper_client zookeeper_filling zookeeper_service)

cairn_unit(config config first_start logging member_files)
cairn_unit(status common_operations console_audit settings_service status users)
cairn_unit(members members stores)
cairn_unit(pki disks pki_service)
cairn_unit(offline backup_commands offline)
cairn_unit(imports etcd_migration s3_import zookeeper_import)
cairn_unit(accounts account_service signon_service)
cairn_unit(server cli server witness_process)

if(CAIRN_TESTS)
  cairn_unit(sim_objects sim_objects sim_disks sim_jobs sim_mount sim_s3)
  cairn_unit(sim_stores sim_primary sim_sharding sim_volumes sim_zookeeper)
endif()

cairn_cold(activity backup backup_service console declare past setup standby unit_accounts unit_imports unit_members
  unit_offline unit_pki unit_status usage)
cairn_cold(disks_proto jobs_proto monitor sharding_recovery unit_children unit_config unit_etcd_commands
  unit_jobs_members unit_mount_wiring unit_s3_commands unit_server unit_settings unit_sharding_reshard
  unit_zookeeper_tools raft_proto)
# The simulator spends its time in the code that it runs.
cairn_cold(etcd_model jobs_testing raft_testing sim sim_checkers sim_mount_model sim_rights sim_zookeeper_checkers
  unit_sim_objects unit_sim_stores)
