# `cairn invite` and `cairn ca`, and the certificates that a cluster from `cairn init` renews.
cairn_library(pki_service
  SOURCES folder.cc protocol.cc service.cc authority_calls.cc invitations.cc keeper.cc node_certificates.cc parts.cc
    recorded_keys.cc recorded_nodes.cc trust_command.cc user_certificates.cc check_protocol.cc check_service.cc
    endings.cc login_renewal.cc
  DEPS cairn_auth_credentials cairn_background cairn_client cairn_datadir cairn_env_machine cairn_monitor cairn_objects_ledger
    cairn_objects_node cairn_objects_token cairn_router cairn_service cairn_trust cairn_apply)

cairn_test(pki_test SOURCES endings_test.cc folder_test.cc DEPS cairn_pki_service cairn_env_sim)
