# Included by ../CMakeLists.txt.
list(APPEND targets mount/frames.cc mount/steps.cc)
list(APPEND libraries cairn_mount_wire)
list(APPEND whole_libraries cairn_mount_cleaner)

cairn_fuzzed_files(mount services/mount/cleaner/fsck.cc services/mount/machine/metadata.cc services/mount/machine/chunk.cc
  services/mount/machine/commands.cc services/mount/machine/contents.cc services/mount/machine/locks.cc
  services/mount/machine/machine.cc services/mount/machine/nodes.cc services/mount/machine/step_work.cc
  services/mount/machine/stored.cc services/mount/machine/subtrees.cc)
