# How the commands of `cairn` talk to a gateway, and backups to any S3 store.
cairn_library(s3_link SOURCES amazon_host.cc append_command.cc gateway_link.cc http_link.cc key_source.cc proxy.cc
  DEPS cairn_s3_protocol cairn_boost_json cairn_client)

cairn_test(s3_link_test SOURCES gateway_link_test.cc DEPS cairn_s3_link cairn_env_sim)
