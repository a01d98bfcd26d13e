# Included by ../CMakeLists.txt.
list(APPEND targets s3/data_port.cc s3/minio_export.cc s3/policy.cc s3/protocol.cc s3/token.cc)
list(APPEND libraries cairn_objects_chain cairn_objects_token cairn_s3_form cairn_s3_protocol cairn_objects_proto)
list(APPEND whole_libraries cairn_s3_gateway cairn_s3_import)
cairn_fuzzed_files(policy objects/catalog/policy.cc services/s3/gateway/policy_document.cc
  services/s3/gateway/policy_fit.cc services/s3/gateway/records.cc objects/catalog/versions.cc)
find_package(ZLIB REQUIRED)
list(APPEND libraries ${ZLIB_LIBRARIES})
cairn_fuzzed_files(minio operations/imports/s3/minio_policy.cc operations/imports/s3/minio_users.cc
  operations/imports/s3/user_policy.cc operations/imports/s3/zip_archive.cc)
cairn_fuzzed_files(dispatch services/s3/gateway/dispatch.cc)
