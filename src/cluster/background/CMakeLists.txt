# Background work: its runner, and what its routines wait for.
cairn_library(background SOURCES pages.cc runner.cc DEPS cairn_env cairn_mvcc)

cairn_test(background_test SOURCES pages_test.cc runner_test.cc DEPS cairn_background cairn_env_sim)
