cairn_library(alarm SOURCES alarms.cc DEPS cairn_mvcc cairn_base)

cairn_test(alarm_test SOURCES alarms_test.cc DEPS cairn_alarm cairn_env_sim)
