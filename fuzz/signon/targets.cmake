# Included by ../CMakeLists.txt.
list(APPEND targets signon/providers.cc signon/web_token.cc)
list(APPEND whole_libraries cairn_signon_service)
cairn_fuzzed_files(signon services/frontend/client/http_fetch.cc operations/users/signon/provider_settings.cc
  operations/users/signon/web_token.cc)
