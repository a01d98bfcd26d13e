cairn_library(volumes_link SOURCES link.cc DEPS cairn_client_file cairn_url cairn_values cairn_base absl::strings)
cairn_library(volumes_session SOURCES block_cache.cc channel.cc session.cc shared_cache.cc
  DEPS cairn_volumes_format cairn_http_client)
cairn_position_independent(cairn_volumes_link cairn_volumes_session)
cairn_test(volumes_session_test SOURCES link_test.cc session_test.cc shared_cache_test.cc
  DEPS cairn_volumes_link cairn_volumes_session cairn_http cairn_env_sim)
