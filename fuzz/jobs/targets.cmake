# Included by ../CMakeLists.txt.
list(APPEND targets jobs/input.cc jobs/options.cc)
list(APPEND libraries cairn_jobs_programs cairn_jobs_testing)
