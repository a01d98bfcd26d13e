# Included by ../CMakeLists.txt.
list(APPEND targets signon/providers.cc signon/web_token.cc)
list(APPEND whole_libraries cairn_signon_service)
cairn_fuzzed_files(signon services/frontend/client/http_fetch.cc services/signon/provider_settings.cc
  services/signon/web_token.cc)
