# Included by ../CMakeLists.txt.
list(APPEND targets mount/frames.cc mount/steps.cc)
list(APPEND libraries cairn_mount_wire)
list(APPEND whole_libraries cairn_mount_cleaner)

# All files of the state machine, but not the libraries that it links.
get_target_property(machine cairn_mount_machine CAIRN_PATHS)
list(TRANSFORM machine REPLACE "^src/" "")
cairn_fuzzed_files(mount ${machine} services/mount/cleaner/fsck.cc services/mount/cleaner/fsck_part.cc)
