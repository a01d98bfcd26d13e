# `cairn init`, `invite`, `join` and `leave`, and the certificates that such a cluster renews.
cairn_library(pki_service
  SOURCES folder.cc installation.cc join_command.cc member_calls.cc protocol.cc service.cc
    authority_calls.cc invitations.cc keeper.cc node_certificates.cc parts.cc recorded_nodes.cc trust_command.cc
    user_certificates.cc check_protocol.cc check_service.cc checks.cc leave_command.cc
  DEPS cairn_auth_credentials cairn_env_child cairn_env_guard cairn_env_machine cairn_etcd_client cairn_etcd_wiring
    cairn_datadir cairn_objects_ledger cairn_objects_token cairn_service cairn_trust
    cairn_etcd_members cairn_monitor cairn_s3_service)

cairn_test(pki_test SOURCES folder_test.cc DEPS cairn_pki_service cairn_env_sim)
