# Posts the events of buckets to their receivers.
cairn_library(s3_webhooks SOURCES dispatcher.cc receiver.cc receiver_link.cc sender.cc
  DEPS cairn_s3_gateway cairn_objects_node cairn_client cairn_tls)
