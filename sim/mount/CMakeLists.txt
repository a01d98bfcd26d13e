# The model kernel, its programs and their checker. They know the client, but no member.
cairn_library(sim_mount_model
  SOURCES computer.cc device.cc kernel_files.cc kernel_names.cc model_kernel.cc plain_tree.cc program.cc
    snapshot_reader.cc
  DEPS cairn_mount_client cairn_env_sim fmt::fmt)
cairn_library(sim_mount
  SOURCES run.cc workload.cc
  DEPS cairn_sim_mount_model cairn_sim_objects cairn_mount_wiring)
cairn_plug_in(cairn-sim cairn_sim_mount)

cairn_seeds(mount 6 28 --mount)
cairn_seeds(mount_lanes 1 2 --mount --group-loops 4)
