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
# Stale names lead to a removed directory, and to a deleted file.
foreach(seed 1798569595006 1798569595078)
  add_test(NAME sim_mount_seed_${seed} COMMAND cairn-sim --mount --group-loops 4 --seed ${seed} --quiet)
  set_tests_properties(sim_mount_seed_${seed} PROPERTIES LABELS sim)
endforeach()
# A read outlasts the trash, and finds freed blocks in every copy.
add_test(NAME sim_mount_late_read COMMAND cairn-sim --mount --seed 821397029395 --quiet)
set_tests_properties(sim_mount_late_read PROPERTIES LABELS sim)
# A program exits with a file lock that it has lost. Then its mount may change files again.
add_test(NAME sim_mount_exit_with_lost_lock COMMAND cairn-sim --mount --seed 352582308437 --quiet)
set_tests_properties(sim_mount_exit_with_lost_lock PROPERTIES LABELS sim)
