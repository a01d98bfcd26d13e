# `cairn store` and `cairn volume`, their calls, and the balancer.
cairn_library(stores
  SOURCES prefix_filter.cc store_backup.cc store_command.cc store_flags.cc
    balance.cc balancer.cc local_database.cc refusals.cc stores_service.cc volume_command.cc
  DEPS cairn_grpc_client cairn_members cairn_etcd_restore cairn_monitor cairn_placement
    cairn_offline cairn_status cairn_volumes_link cairn_volumes_service ${CMAKE_DL_LIBS})

cairn_test(balance_test SOURCES balance_test.cc refusals_test.cc DEPS cairn_stores cairn_env_sim)
