cairn_library(tls
  SOURCES ciphers.cc connection.cc context.cc credentials.cc expiry.cc network.cc self_signed.cc
  DEPS cairn_base cairn_env OpenSSL::SSL OpenSSL::Crypto)
cairn_test(tls_test
  SOURCES ciphers_test.cc expiry_test.cc network_sim_test.cc network_test.cc
  DEPS cairn_tls cairn_env_posix cairn_env_sim)
