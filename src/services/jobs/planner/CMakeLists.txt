# Plans jobs, on the leader of the store `files`.
cairn_library(jobs_planner
  SOURCES task_table.cc worker_table.cc capacity.cc dispatch.cc inquiries.cc orders.cc planner.cc worker_rights.cc
  DEPS cairn_jobs_records cairn_auth_credentials cairn_majority_clock cairn_version cairn_env absl::btree)

cairn_test(jobs_planner_test SOURCES planner_test.cc DEPS cairn_jobs_planner cairn_env_sim)
