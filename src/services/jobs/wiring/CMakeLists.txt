# Puts the planner on a member. The simulator runs this too.
cairn_library(jobs_hosted SOURCES hosted_planner.cc DEPS cairn_jobs_planner cairn_service_store)

# The process of `cairn worker`.
cairn_library(jobs_worker_command
  SOURCES sandboxed_programs.cc worker_command.cc worker_flags.cc
  DEPS cairn_jobs_sandbox cairn_jobs_worker cairn_external_client cairn_service)

# The half of `cairn job` that talks to a cluster, and what a member tells of jobs.
cairn_library(jobs_cluster
  SOURCES api_link.cc bundle.cc cluster_command.cc job_verbs.cc member_setup.cc operator_calls.cc store_tree.cc
  DEPS cairn_jobs_api cairn_jobs_hosted cairn_jobs_local cairn_client cairn_frontend cairn_monitor cairn_service
    cairn_s3_link absl::time
    cairn_s3_service)

# The service, as the process sees it.
cairn_library(jobs_service
  SOURCES hadoop_command.cc hadoop_fs.cc job_command.cc service.cc
  DEPS cairn_jobs_cluster cairn_jobs_local cairn_jobs_worker_command cairn_service absl::str_format)
