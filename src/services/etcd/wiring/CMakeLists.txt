# Puts etcd's state machine on a member.
cairn_library(etcd_kind SOURCES store_kind.cc DEPS cairn_member cairn_etcd_state)

# Puts etcd's API on a member, once for each store.
cairn_library(etcd_wiring
  SOURCES store_api.cc
  DEPS cairn_etcd_kind cairn_etcd_api)

# The service, as the process sees it.
cairn_library(etcd_service
  SOURCES console_calls.cc service.cc
  DEPS cairn_etcd_config cairn_grpc_client cairn_etcd_wiring cairn_monitor cairn_service cairn_console)
