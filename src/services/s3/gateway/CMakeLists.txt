# S3's operations.
cairn_library(s3_gateway
  SOURCES access_controls.cc acl.cc buckets.cc call.cc call_traffic.cc conditions.cc copy.cc cors.cc delete.cc
    document.cc gateway.cc get.cc hash_queue.cc lifecycle.cc lists.cc locks.cc multipart.cc object_reader.cc
    operations.cc outcomes.cc pace.cc page.cc post.cc put.cc records.cc policy_document.cc policy_fit.cc rights.cc
    settings.cc dispatch.cc object_tagging.cc tags.cc transfers.cc encryption.cc sts.cc event_json.cc
    event_rules.cc event_stream.cc
  DEPS cairn_background cairn_boost_json cairn_url cairn_s3_form cairn_s3_protocol cairn_objects_client cairn_http
    cairn_traffic absl::flat_hash_map)

cairn_test(s3_gateway_test
  SOURCES dispatch_test.cc operations_test.cc settings_test.cc streams_test.cc
  DEPS cairn_s3_gateway cairn_objects_node cairn_etcd_kind cairn_proto cairn_env_sim)
