# `cairn init`, `join` and `leave`: they set a machine up, and give it up.
cairn_library(setup
  SOURCES installation.cc join_command.cc member_calls.cc checks.cc leave_command.cc
  DEPS cairn_env_child cairn_env_guard cairn_env_machine cairn_grpc_client cairn_members cairn_objects_admin
    cairn_pki_service)
