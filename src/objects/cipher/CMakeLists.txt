# Encryption at rest (docs/reference/formats/disk.md#encryption).
cairn_library(objects_cipher SOURCES key_stream.cc keys.cc
  DEPS cairn_auth_credentials cairn_objects_proto cairn_env OpenSSL::Crypto absl::strings)
cairn_test(objects_cipher_test SOURCES cipher_test.cc DEPS cairn_objects_cipher)
