# Repositories of backups (docs/reference/formats/backup.md#repository).
find_library(ZSTD zstd REQUIRED)
cairn_library(backup
  SOURCES repository/chain.cc transfer/record_changes.cc transfer/store_saver.cc
    repository/cipher.cc repository/folder_place.cc repository/packs.cc repository/repository.cc
    repository/s3_place.cc repository/tree.cc repository/upkeep.cc repository/windows.cc transfer/block_saver.cc
    repository/tree_edit.cc transfer/caretaker.cc
    transfer/cluster.cc transfer/refill.cc transfer/save.cc transfer/saved.cc transfer/schedule.cc
    transfer/store_fetcher.cc repository/s3_client.cc transfer/decrypted.cc repository/choice.cc repository/marks.cc
    repository/needed_key.cc repository/file_place.cc transfer/attached_bytes.cc transfer/bytes_hold.cc
  DEPS cairn_archive cairn_blocks_proto cairn_monitor cairn_retention cairn_s3_link absl::str_format absl::time ${ZSTD}
    cairn_objects_cipher cairn_env_sharing)
cairn_test(backup_chain_test SOURCES repository/chain_test.cc repository/folder_place_test.cc
  DEPS cairn_backup cairn_env_sim)
cairn_library(backup_service
  SOURCES wiring/access.cc wiring/backup_flags.cc wiring/helper.cc wiring/member_job.cc
    wiring/own_cluster.cc wiring/service.cc wiring/scheduling.cc
    wiring/backup_readings.cc wiring/backup_service.cc wiring/backup_times.cc
  DEPS cairn_backup cairn_background cairn_frontend cairn_member cairn_service
    cairn_console cairn_objects_backup
    cairn_etcd_restore cairn_router cairn_sharding_order)

# `cairn backup`, `restore` and `repository`.
cairn_library(backup_commands
  SOURCES commands/backup_command.cc commands/backup_output.cc commands/backup_sources.cc commands/repository_command.cc
    commands/restore_command.cc commands/restore_flags.cc
  DEPS cairn_backup_service cairn_common_operations cairn_logging cairn_new_member cairn_offline)

cairn_test(backup_times_test SOURCES wiring/backup_times_test.cc DEPS cairn_backup_service cairn_env_sim)
cairn_test(backup_test SOURCES backup_test.cc block_saver_test.cc caretaker_test.cc DEPS cairn_backup_service)
