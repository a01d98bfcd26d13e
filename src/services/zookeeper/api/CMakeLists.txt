# Connections, sessions, reads and watches.
cairn_library(zookeeper_api
  SOURCES announcer.cc authentication.cc child_lists.cc connection.cc connections.cc front_end.cc inbox.cc
    long_reads.cc pipeline.cc reads.cc reconfig.cc sasl_super.cc service.cc session.cc sweeper.cc watch_table.cc
    request_audit.cc
  DEPS cairn_background cairn_zookeeper_machine cairn_frontend cairn_auth_credentials cairn_auth_login
    cairn_majority_clock cairn_membership cairn_tls cairn_traffic absl::btree)

# These also cover the tree and the state machine.
cairn_test(zookeeper_api_test
  SOURCES authentication_test.cc child_lists_test.cc memory_test.cc nodes_test.cc session_test.cc
    watch_table_test.cc
  DEPS cairn_zookeeper_wiring cairn_etcd_kind cairn_env_sim cairn_proto)
