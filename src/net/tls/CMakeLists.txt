cairn_library(tls
  SOURCES admitted.cc authorities.cc chain.cc ciphers.cc connection.cc context.cc credentials.cc expiry.cc
    host_names.cc key_lists.cc keys.cc network.cc pem.cc review.cc self_signed.cc shared_port.cc source_check.cc
    subject.cc trial.cc
  DEPS cairn_base cairn_env OpenSSL::SSL OpenSSL::Crypto)
cairn_position_independent(cairn_tls)
cairn_test(tls_test
  SOURCES chain_test.cc ciphers_test.cc expiry_test.cc host_names_test.cc keys_test.cc network_sim_test.cc
    network_test.cc pem_test.cc review_test.cc shared_port_test.cc subject_test.cc
  DEPS cairn_tls cairn_env_posix cairn_env_sim)
