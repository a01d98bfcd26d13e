cairn_library(jobs_programs
  SOURCES child_programs.cc diagnosis.cc folder_reset.cc piped_child.cc shipping.cc stderr_log.cc
  DEPS cairn_jobs_core cairn_jobs_spec cairn_env_child absl::strings)
cairn_test(jobs_programs_test SOURCES child_programs_test.cc DEPS cairn_jobs_programs)
