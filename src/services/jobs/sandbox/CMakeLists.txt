# Isolation and limits for the programs of a worker.
cairn_library(jobs_sandbox
  SOURCES bubblewrap.cc launcher.cc leftovers.cc sandbox.cc
  DEPS cairn_jobs_programs cairn_env_usage cairn_monitor)
# The sandbox runs the test's own binary, and shows it no emulator.
if(NOT CMAKE_CROSSCOMPILING)
  cairn_test(jobs_sandbox_test SOURCES sandbox_test.cc DEPS cairn_jobs_sandbox)
endif()
