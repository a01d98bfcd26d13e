cairn_library(sim_jobs
  SOURCES workers.cc plan.cc submitter.cc worker_process.cc workload.cc
  DEPS cairn_sim_objects cairn_jobs_api cairn_jobs_hosted cairn_jobs_testing cairn_jobs_worker cairn_objects_remote)
cairn_plug_in(cairn-sim cairn_sim_jobs)

cairn_seeds(jobs 2 26 --jobs)
cairn_seeds(jobs_lanes 1 4 --jobs --group-loops 4)
cairn_pinned_seed(jobs_overloaded_leader 39 "an overloaded leader excuses a late beat" --jobs)
