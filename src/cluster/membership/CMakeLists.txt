cairn_library(url SOURCES url.cc DEPS cairn_base absl::strings)
cairn_position_independent(cairn_url)
cairn_library(membership SOURCES cluster.cc commands.cc introduction.cc lineage.cc member.cc next_id.cc
  DEPS cairn_url cairn_mvcc cairn_env cairn_base OpenSSL::Crypto absl::strings)

cairn_test(membership_test SOURCES cluster_test.cc commands_test.cc introduction_test.cc member_test.cc url_test.cc
  DEPS cairn_membership cairn_env_sim cairn_proto)

cairn_library(majority_clock SOURCES majority_clock.cc DEPS cairn_env cairn_base)
cairn_test(majority_clock_test SOURCES majority_clock_test.cc DEPS cairn_majority_clock cairn_env_sim)
