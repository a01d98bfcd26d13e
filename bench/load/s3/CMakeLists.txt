cairn_library(load_s3 SOURCES objects.cc DEPS cairn_load cairn_s3_protocol)
cairn_plug_in(cairn-load cairn_load_s3)
