cairn_library(bridge SOURCES bridges.cc probes.cc streams.cc DEPS cairn_env cairn_base)
cairn_test(bridge_test SOURCES bridges_test.cc DEPS cairn_bridge cairn_env_sim)
