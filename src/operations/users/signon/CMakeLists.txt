# Sign-on with OpenID Connect, and `cairn login`.
cairn_library(signon_service
  SOURCES login_command.cc provider.cc provider_settings.cc service.cc web_token.cc
  DEPS cairn_account_service cairn_auth_credentials cairn_boost_json cairn_client cairn_console cairn_router
    cairn_objects_node cairn_s3_protocol cairn_service cairn_settings yaml-cpp)

cairn_test(signon_test SOURCES web_token_test.cc DEPS cairn_signon_service)
