# Isolation and limits for the programs of a worker.
cairn_library(jobs_sandbox SOURCES bubblewrap.cc sandbox.cc DEPS cairn_jobs_programs cairn_env_usage cairn_monitor)
