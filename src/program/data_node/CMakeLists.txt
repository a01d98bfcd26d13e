# `cairn data-node`: disks for the object store, and perhaps a gateway of S3, without a member.
cairn_library(data_node
  SOURCES data_node_command.cc traffic_reports.cc
  DEPS cairn_client cairn_external_client cairn_pages cairn_s3_config cairn_s3_wiring cairn_service)
