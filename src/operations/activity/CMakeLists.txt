# Who does what right now, and the limits of users.
cairn_library(activity SOURCES commands.cc console_activity.cc exchange.cc locks.cc service.cc show.cc
  DEPS cairn_console cairn_grpc_client cairn_mount_machine cairn_router cairn_status cairn_traffic cairn_users
    cairn_zookeeper_machine absl::time)
cairn_test(activity_test SOURCES exchange_sim_test.cc
  DEPS cairn_activity cairn_etcd_kind cairn_zookeeper_wiring cairn_env_posix cairn_env_sim)
