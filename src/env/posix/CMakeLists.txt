cairn_library(env_posix
  SOURCES address.cc error.cc file.cc limits.cc loop.cc network.cc signals.cc stream.cc supervisor.cc terminal.cc timers.cc worker.cc
  DEPS cairn_env Threads::Threads)
cairn_test(env_posix_test
  SOURCES file_test.cc limits_test.cc loop_test.cc network_test.cc
  DEPS cairn_env_posix)
