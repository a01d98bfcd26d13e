# Included by ../CMakeLists.txt.
list(APPEND targets mount/frames.cc)
list(APPEND libraries cairn_mount_wire)
