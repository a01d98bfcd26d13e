# `cairn mount`: the client on the real kernel. Only libfuse's headers are needed to build it.
pkg_check_modules(FUSE3 REQUIRED fuse3)
cairn_library(mount_fuse
  SOURCES arguments.cc background.cc fuse_kernel.cc gateway_finder.cc handle_guard.cc libfuse.cc mount_command.cc
    mount_point.cc operations.cc signals.cc sync_bell.cc
  DEPS cairn_mount_client cairn_grpc_client cairn_env_guard ${CMAKE_DL_LIBS})
target_include_directories(cairn_mount_fuse SYSTEM PRIVATE ${FUSE3_INCLUDE_DIRS})

cairn_test(mount_fuse_test SOURCES arguments_test.cc handle_guard_test.cc signals_test.cc
  DEPS cairn_mount_fuse cairn_env_sim)
