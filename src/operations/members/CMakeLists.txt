# `cairn member` with its calls, and the verbs of `cairn store` for repairs.
cairn_library(members
  SOURCES applicants.cc member_changes.cc member_command.cc members_service.cc
  DEPS cairn_common_operations cairn_grpc_client cairn_monitor)
