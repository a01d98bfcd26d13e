cairn_library(env SOURCES disk_reads.cc file.cc DEPS cairn_base)
cairn_test(env_test SOURCES file_test.cc routine_test.cc timer_test.cc DEPS cairn_env cairn_env_sim)
