# How the commands of `cairn` talk to a gateway.
cairn_library(s3_link SOURCES append_command.cc gateway_link.cc DEPS cairn_s3_protocol cairn_client)
