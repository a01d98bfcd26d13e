# `cairn ls`, `cairn cat` and `cairn cp`, and the console's earlier versions.
cairn_library(past
  SOURCES answer.cc backups.cc copier.cc copies.cc file_tree.cc flat_tree.cc name.cc node_tree.cc object_tree.cc
    past_command.cc permit.cc revision_times.cc running.cc service.cc session.cc source.cc volume_tree.cc
  DEPS cairn_backup_commands cairn_console cairn_env_folder cairn_grpc_client cairn_mount_client cairn_mount_machine
    cairn_objects_catalog cairn_router cairn_volumes_link cairn_volumes_state cairn_zookeeper_machine absl::time)
cairn_test(past_test SOURCES past_test.cc DEPS cairn_past)
