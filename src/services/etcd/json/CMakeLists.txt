# The same services as JSON over HTTP/1.1.
cairn_library(etcd_json
  SOURCES json_codec.cc json_decoder.cc json_gateway.cc
  DEPS cairn_boost_json cairn_etcd_api cairn_http cairn_proto)

cairn_test(etcd_json_test
  SOURCES json_codec_test.cc json_decoder_test.cc json_gateway_test.cc
  DEPS cairn_etcd_json cairn_env_sim cairn_env_posix)
