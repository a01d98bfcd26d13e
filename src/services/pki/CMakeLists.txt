# `cairn init`, `invite` and `join`, and the certificates that such a cluster renews.
cairn_library(pki_service
  SOURCES folder.cc installation.cc join_command.cc member_calls.cc protocol.cc service.cc
  DEPS cairn_auth_credentials cairn_env_child cairn_env_guard cairn_env_machine cairn_etcd_client cairn_etcd_wiring
    cairn_datadir cairn_objects_ledger cairn_objects_token cairn_service)
