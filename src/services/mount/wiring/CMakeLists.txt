# Puts file systems and their gateway on a member. The simulator runs this too.
cairn_library(mount_wiring SOURCES hosted_mounts.cc DEPS cairn_mount_cleaner cairn_mount_gateway cairn_objects_node)
