# Calls for a store that their loop does not serve now: they wait, or go to another loop or member.
cairn_library(relay
  SOURCES bridge.cc call_forwarder.cc incoming_calls.cc link.cc links.cc outgoing_calls.cc relay.cc
  DEPS cairn_http)

cairn_test(relay_test SOURCES relay_test.cc DEPS cairn_relay cairn_env_sim)
