cairn_library(sim_jobs
  SOURCES crew.cc plan.cc submitter.cc worker_process.cc workload.cc
  DEPS cairn_sim_objects cairn_jobs_api cairn_jobs_hosted cairn_jobs_testing cairn_jobs_worker cairn_objects_remote)
cairn_plug_in(cairn-sim cairn_sim_jobs)

add_test(NAME sim_jobs_seeds COMMAND cairn-sim --jobs --seeds 1..4 --quiet --twice-every 4)
set_tests_properties(sim_jobs_seeds PROPERTIES LABELS sim ENVIRONMENT ${sim_environment})
cairn_background_tests(sim_jobs_seeds)
