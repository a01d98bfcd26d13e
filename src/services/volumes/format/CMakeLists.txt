# Shared by members and programs. It goes into libcairn-sqlite.so, so it must not use protobuf.
cairn_library(volumes_format SOURCES block.cc messages.cc DEPS cairn_base)
cairn_position_independent(cairn_volumes_format)
