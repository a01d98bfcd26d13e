# The model kernel, its programs and their checker. They know the client, but no member.
cairn_library(sim_mount_model
  SOURCES computer.cc device.cc kernel_files.cc kernel_names.cc model_kernel.cc plain_tree.cc program.cc
  DEPS cairn_mount_client cairn_env_sim fmt::fmt)
cairn_library(sim_mount
  SOURCES run.cc workload.cc
  DEPS cairn_sim_mount_model cairn_sim_objects cairn_mount_wiring)
cairn_plug_in(cairn-sim cairn_sim_mount)

add_test(NAME sim_mount_seeds COMMAND cairn-sim --mount --seeds 1..6 --quiet --twice-every 5)
set_tests_properties(sim_mount_seeds PROPERTIES LABELS sim ENVIRONMENT ${sim_environment})
cairn_background_tests(sim_mount_seeds)
