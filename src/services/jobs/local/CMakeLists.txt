# tests/integration/jobs_local_test.py tests the runner as a whole.
cairn_library(jobs_local
  SOURCES display.cc local_files.cc local_tree.cc notes.cc orphans.cc resources.cc run_job.cc
    shared_map_file.cc staged_job.cc tasks.cc
  DEPS cairn_jobs_programs cairn_monitor absl::strings absl::time)
cairn_test(jobs_local_test SOURCES notes_test.cc resources_test.cc tasks_test.cc DEPS cairn_jobs_local)
