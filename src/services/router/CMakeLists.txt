# The client port: brings each call to a replica of its store, for all services.
cairn_library(router
  SOURCES etcd_front_end.cc store_ports.cc store_router.cc token_exchange.cc
    user_copies.cc
  DEPS cairn_call_audit cairn_etcd_json cairn_etcd_wiring cairn_relay)
cairn_test(router_test SOURCES loops_sim_test.cc DEPS cairn_router cairn_etcd_kind cairn_env_posix cairn_env_sim)
