pkg_check_modules(EXPAT REQUIRED IMPORTED_TARGET GLOBAL expat)
cairn_library(s3_protocol SOURCES body.cc canonical.cc checksums.cc client.cc crc.cc credentials.cc encoding.cc
  errors.cc forwarding.cc hash_pair.cc hashes.cc names.cc ranges.cc request.cc signature.cc times.cc xml.cc
  DEPS cairn_base cairn_http1_client absl::flat_hash_map absl::strings absl::time OpenSSL::Crypto PkgConfig::EXPAT)
# hashes.cc says why.
target_compile_definitions(cairn_s3_protocol PRIVATE OPENSSL_SUPPRESS_DEPRECATED)
cairn_library(s3_form SOURCES form.cc policy.cc DEPS cairn_s3_protocol cairn_boost_json)
cairn_test(s3_protocol_test
  SOURCES body_test.cc form_test.cc hashes_test.cc request_test.cc signature_test.cc text_test.cc xml_test.cc
  DEPS cairn_s3_form cairn_s3_protocol)
