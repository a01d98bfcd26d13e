# What the leader of the store `files` does for the disks.
cairn_library(objects_manager
  SOURCES agenda.cc audit.cc coder.cc collector.cc context.cc copier.cc figures.cc janitor.cc manager.cc move_plan.cc
    mover.cc old_disks.cc refusals.cc repairer.cc scrubber.cc surveyor.cc watcher.cc
  DEPS cairn_background cairn_majority_clock cairn_objects_ledger cairn_alarm cairn_env)

cairn_test(objects_manager_test SOURCES large_cluster_test.cc manager_test.cc old_disks_test.cc packing_test.cc
    placement_test.cc scale_test.cc upkeep_test.cc
  DEPS cairn_objects_manager cairn_env_sim)
