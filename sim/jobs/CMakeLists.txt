cairn_library(sim_jobs
  SOURCES workers.cc plan.cc submitter.cc worker_process.cc workload.cc
  DEPS cairn_sim_objects cairn_jobs_api cairn_jobs_hosted cairn_jobs_testing cairn_jobs_worker cairn_objects_remote)
cairn_plug_in(cairn-sim cairn_sim_jobs)

cairn_seeds(jobs 2 26 --jobs)
cairn_seeds(jobs_lanes 1 4 --jobs --group-loops 4)
# The leader's store is overloaded, and the beats of its workers wait.
add_test(NAME sim_jobs_overloaded_leader COMMAND cairn-sim --jobs --seed 39 --quiet)
set_tests_properties(sim_jobs_overloaded_leader PROPERTIES LABELS sim)
# A worker that was dropped as silent obeys late orders, while new ones are planned for it.
add_test(NAME sim_jobs_late_orders COMMAND cairn-sim --jobs --seed 564164423297 --quiet)
set_tests_properties(sim_jobs_late_orders PROPERTIES LABELS sim)
