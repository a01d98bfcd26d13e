# Follows another site's backups, and takes over from it (docs/internals/standby.md).
cairn_library(standby
  SOURCES calls.cc fence_keeper.cc files_feed.cc marks.cc promotion.cc service.cc site_job.cc site_member.cc
    sources.cc stage.cc switch.cc
    followed_bytes.cc standby_command.cc
  DEPS cairn_backup_service cairn_config cairn_datadir cairn_etcd_restore cairn_objects_ledger
    cairn_grpc_client cairn_mount_machine)

cairn_test(standby_test SOURCES calls_test.cc followed_bytes_test.cc DEPS cairn_standby)
