# `cairn member`, and the verbs of `cairn store` for repairs.
cairn_library(members SOURCES member_command.cc DEPS cairn_grpc_client cairn_monitor)
