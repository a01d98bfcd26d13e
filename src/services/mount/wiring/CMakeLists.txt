# Puts file systems and their gateway on a member. The simulator runs this too.
cairn_library(mount_wiring SOURCES hosted_mounts.cc DEPS cairn_mount_cleaner cairn_mount_gateway cairn_objects_node)

# The service, as the process sees it.
cairn_library(mount_service SOURCES copy_routines.cc file_system_check.cc fs_command.cc mount_flags.cc
    operator_calls.cc requests.cc room.cc service.cc lost_files.cc snapshot_calls.cc subtree_calls.cc fill_calls.cc
    fill_command.cc
  DEPS cairn_archive cairn_mount_fuse cairn_mount_wiring cairn_client cairn_router cairn_monitor cairn_service cairn_tls
    cairn_console)
