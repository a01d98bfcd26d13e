cairn_library(sim_jobs
  SOURCES workers.cc plan.cc submitter.cc worker_process.cc workload.cc
  DEPS cairn_sim_objects cairn_jobs_api cairn_jobs_hosted cairn_jobs_testing cairn_jobs_worker cairn_objects_remote)
cairn_plug_in(cairn-sim cairn_sim_jobs)

cairn_seeds(jobs 3 30 --jobs)
