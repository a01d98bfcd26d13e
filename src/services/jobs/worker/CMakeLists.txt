# A worker without its process.
cairn_library(jobs_worker
  SOURCES attempt.cc encrypted_files.cc job.cc kept_programs.cc map_file.cc map_server.cc scratch.cc shuffle.cc
    transfers.cc worker.cc
  DEPS cairn_jobs_core cairn_jobs_records cairn_objects_chain cairn_objects_client cairn_s3_protocol absl::strings)
cairn_test(jobs_worker_test SOURCES files_test.cc kept_programs_test.cc DEPS cairn_jobs_worker cairn_env_sim)
