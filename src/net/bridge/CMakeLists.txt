cairn_library(bridge SOURCES bridges.cc streams.cc DEPS cairn_env cairn_base)
