# A file system's background work, and its check.
cairn_library(mount_cleaner SOURCES cleaner.cc collector.cc compactor.cc default_snapshots.cc fsck.cc fsck_part.cc
    mover.cc snapshotter.cc tenancy.cc
  DEPS cairn_background cairn_mount_machine cairn_objects_ledger cairn_replica cairn_retention cairn_service_store
    absl::time)
