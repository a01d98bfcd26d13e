# `cairn init`, `join` and `leave`: they set a machine up, and give it up.
cairn_library(setup
  SOURCES installation.cc join_command.cc member_calls.cc checks.cc leave_command.cc
    departure.cc inventory.cc join_plan.cc leave_plan.cc
  DEPS cairn_env_child cairn_env_guard cairn_env_machine cairn_grpc_client cairn_members cairn_disks
    cairn_pki_service)
cairn_test(setup_plans_test SOURCES join_plan_test.cc leave_plan_test.cc DEPS cairn_setup)
