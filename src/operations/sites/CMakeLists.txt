# Follows another site's backups, and takes over from it (docs/internals/standby.md).
cairn_library(standby_protocol SOURCES protocol/machine.cc protocol/orders.cc DEPS cairn_apply)
cairn_library(standby
  SOURCES cards.cc fence_keeper.cc files_feed.cc followed_bytes.cc following.cc hand_over.cc lookout.cc marks.cc
    promotion.cc service.cc site_job.cc site_member.cc sources.cc stage.cc standby_command.cc switch.cc trials.cc
  DEPS cairn_backup_service cairn_config cairn_datadir cairn_etcd_restore cairn_objects_ledger
    cairn_grpc_client cairn_mount_machine cairn_objects_node cairn_standby_protocol cairn_trust)

cairn_test(standby_test
  SOURCES followed_bytes_test.cc marks_test.cc protocol/machine_test.cc protocol/orders_test.cc DEPS cairn_standby)
