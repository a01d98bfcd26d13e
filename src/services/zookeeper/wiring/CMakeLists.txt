# Puts ZooKeeper's protocol on a member. The simulator runs this too.
cairn_library(zookeeper_wiring
  SOURCES host_members.cc hosted_front_end.cc space.cc
  DEPS cairn_service_store cairn_frontend cairn_zookeeper_api)

# The service, as the process sees it.
cairn_library(zookeeper_service
  SOURCES service.cc
  DEPS cairn_zookeeper_admin cairn_zookeeper_config cairn_zookeeper_wiring cairn_env_posix
    cairn_client cairn_monitor cairn_service
    cairn_console)
