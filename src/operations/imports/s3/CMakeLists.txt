# `cairn import-s3`.
find_package(ZLIB REQUIRED)
cairn_library(s3_import
  SOURCES import_command.cc left_out.cc minio_policy.cc minio_users.cc pass.cc side.cc user_policy.cc users_command.cc
    version_copy.cc zip_archive.cc
  DEPS cairn_backup cairn_boost_json cairn_client cairn_s3_service cairn_service cairn_users ${ZLIB_LIBRARIES})
cairn_test(minio_users_test SOURCES minio_users_test.cc DEPS cairn_s3_import cairn_declare)
