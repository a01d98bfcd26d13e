# Puts the planner on a member. The simulator runs this too.
cairn_library(jobs_hosted SOURCES hosted_planner.cc DEPS cairn_jobs_planner cairn_service_store)
