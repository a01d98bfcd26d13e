# `cairn import-s3`.
cairn_library(s3_import
  SOURCES import_command.cc minio_policy.cc pass.cc side.cc version_copy.cc
  DEPS cairn_backup cairn_boost_json cairn_client cairn_service)
