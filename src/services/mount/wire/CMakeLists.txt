# The frames between a mount and its gateway, and the connection that carries them.
cairn_library(mount_wire SOURCES channel.cc frames.cc side_channel.cc DEPS cairn_mount_tree cairn_env absl::inlined_vector)
cairn_test(mount_wire_test SOURCES wire_test.cc DEPS cairn_mount_wire cairn_env_sim)
