# Included by ../CMakeLists.txt.
list(APPEND targets jobs/input.cc)
list(APPEND libraries cairn_jobs_testing)
