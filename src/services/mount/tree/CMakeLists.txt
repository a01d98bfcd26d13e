# Records, items, and the function that applies an item. Mounts and members share them.
cairn_library(mount_tree SOURCES apply.cc records.cc DEPS cairn_base)

cairn_test(mount_tree_test SOURCES apply_test.cc DEPS cairn_mount_tree)
