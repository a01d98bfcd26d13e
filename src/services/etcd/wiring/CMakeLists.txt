# Puts etcd's state machine on a member.
cairn_library(etcd_kind SOURCES store_kind.cc DEPS cairn_member cairn_etcd_state)

# Puts etcd's API on a member, once for each store.
cairn_library(etcd_wiring
  SOURCES etcd_front_end.cc store_api.cc store_metrics.cc store_router.cc token_exchange.cc user_copies.cc
  DEPS cairn_etcd_kind cairn_etcd_api cairn_etcd_json cairn_relay)

# The service, as the process sees it.
cairn_library(etcd_service
  SOURCES service.cc
    console_calls.cc console_users.cc
  DEPS cairn_etcd_config cairn_etcd_migration cairn_etcd_stores cairn_etcd_users cairn_etcd_wiring cairn_monitor cairn_service
    cairn_console)
