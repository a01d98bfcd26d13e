# What the leader of the store `files` does for the disks.
cairn_library(objects_manager
  SOURCES collector.cc desk.cc figures.cc janitor.cc manager.cc repairer.cc surveyor.cc watcher.cc
  DEPS cairn_objects_ledger cairn_alarm cairn_env)

cairn_test(objects_manager_test SOURCES manager_test.cc DEPS cairn_objects_manager cairn_env_sim)
