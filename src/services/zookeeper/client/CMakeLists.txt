# The client of the import, the simulator and the load generator.
cairn_library(zookeeper_client SOURCES calls.cc client.cc watch_set.cc DEPS cairn_env cairn_base)
