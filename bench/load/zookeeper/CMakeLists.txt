cairn_library(load_zookeeper SOURCES znodes.cc DEPS cairn_load cairn_zookeeper_client)
cairn_plug_in(cairn-load cairn_load_zookeeper)
