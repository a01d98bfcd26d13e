# `cairn usage`, its page of the console, and its metrics.
cairn_library(usage
  SOURCES buckets.cc command.cc listing.cc rights.cc service.cc survey.cc
  DEPS cairn_client cairn_console cairn_monitor cairn_mount_machine cairn_objects_node cairn_router cairn_service)
