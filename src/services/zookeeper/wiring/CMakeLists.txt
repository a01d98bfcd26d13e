# Puts ZooKeeper's protocol on a member. The simulator runs this too.
cairn_library(zookeeper_wiring
  SOURCES host_members.cc hosted_front_end.cc space.cc
  DEPS cairn_member cairn_frontend cairn_zookeeper_api)

# The same as the flags of a real process ask for it, with the admin pages.
cairn_library(zookeeper_ports SOURCES ports.cc DEPS cairn_zookeeper_wiring cairn_zookeeper_admin)
