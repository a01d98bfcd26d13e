# The records of jobs in the store `files`, and the command that changes them.
cairn_library(jobs_records
  SOURCES calls.cc ending.cc entry.cc machine.cc preparing.cc records.cc reports.cc rights.cc
  DEPS cairn_jobs_proto cairn_jobs_spec cairn_objects_catalog)

cairn_test(jobs_records_test SOURCES machine_test.cc DEPS cairn_jobs_records cairn_env_sim)
