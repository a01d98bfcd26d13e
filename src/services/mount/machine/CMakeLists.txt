# The state machine of a file system: what its commands do, as a function of the log alone.
cairn_library(mount_machine
  SOURCES metadata.cc chunk.cc commands.cc contents.cc locks.cc machine.cc nodes.cc snapshots.cc sources.cc
    step_work.cc stored.cc subtrees.cc view.cc fill.cc origin.cc conflicts.cc pause.cc
  DEPS cairn_mount_tree cairn_apply cairn_lease cairn_mvcc)

cairn_test(mount_machine_test SOURCES conflicts_test.cc default_snapshots_test.cc fill_test.cc formats_test.cc
    machine_test.cc pause_test.cc rights_test.cc
  DEPS cairn_mount_cleaner cairn_env_sim)
