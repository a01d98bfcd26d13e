cairn_library(http_client
  SOURCES grpc.cc timing_wheel.cc client/client.cc client/client_frames.cc client/client_hpack.cc
    frames/frames.cc frames/hpack.cc
  DEPS cairn_env absl::btree)
cairn_position_independent(cairn_http_client)
cairn_library(http1_client SOURCES client/answer_reader.cc client/http1_client.cc DEPS cairn_env absl::strings)
cairn_library(http
  SOURCES admission.cc connection.cc exchange.cc http1_session.cc local_call.cc room.cc router.cc server.cc session.cc
    sites.cc http2/http2_answers.cc http2/http2_dispatcher.cc http2/http2_headers.cc http2/http2_input.cc
    http2/http2_output.cc http2/http2_reader.cc http2/http2_session.cc http2/http2_stream.cc http2/http2_wire.cc
    loops/loop_forwarder.cc loops/loop_handle.cc loops/loop_server.cc loops/remote_session.cc
  DEPS cairn_http_client cairn_env absl::flat_hash_map absl::strings)
cairn_test(http_test
  SOURCES client_certificate_test.cc exchange_test.cc grpc_test.cc http1_test.cc idle_test.cc local_call_test.cc
    malformed_test.cc pieces_test.cc room_test.cc server_test.cc site_name_test.cc timing_wheel_test.cc
    client/client_test.cc frames/hpack_test.cc http2/http2_test.cc loops/loop_server_test.cc
  DEPS cairn_http cairn_tls cairn_env_posix cairn_env_sim PkgConfig::NGHTTP2)
if(TEST http_test)
  # The same program again. Its servers now have connection loops.
  add_test(NAME http_loops_test COMMAND http_test --gtest_filter=-Loops.*:Exchanges.*:*.OnOneLoop*
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
  set_tests_properties(http_loops_test PROPERTIES TIMEOUT 900 LABELS unit ENVIRONMENT CAIRN_TEST_LOOPS=2)
endif()
