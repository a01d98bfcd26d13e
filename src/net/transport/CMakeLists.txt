cairn_library(transport
  SOURCES incoming.cc introduction_client.cc outgoing.cc peer.cc send_queue.cc transport.cc wire.cc
  DEPS cairn_env cairn_base)
cairn_test(transport_test
  SOURCES endpoint_test.cc send_queue_test.cc strangers_test.cc transport_sim_test.cc transport_test.cc
    wire_test.cc
  DEPS cairn_transport cairn_env_posix cairn_env_sim)
