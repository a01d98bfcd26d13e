# The processes of `cairn run`.
cairn_library(env_guard SOURCES guard.cc guarded_command.cc health_check.cc names.cc DEPS cairn_env_child)
