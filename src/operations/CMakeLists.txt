foreach(folder common logs offline backups disks trust members users settings status activity stores setup declare sites
    imports past usage)
  add_subdirectory(${folder})
endforeach()

# src/program connects them.
add_library(cairn_operations INTERFACE)
target_link_libraries(cairn_operations INTERFACE cairn_account_service cairn_activity cairn_backup_commands
  cairn_declare cairn_disks cairn_etcd_migration cairn_members cairn_pki_service cairn_s3_import cairn_settings_service
  cairn_setup cairn_signon_service cairn_standby cairn_status cairn_stores cairn_usage cairn_users
  cairn_past cairn_zookeeper_import)
