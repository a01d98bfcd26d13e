# The object store for a process outside the members, and the members' end of that.
# Its tests need whole members, so they are part of objects_node_test.
cairn_library(objects_token SOURCES token.cc DEPS cairn_base absl::strings)
cairn_library(objects_remote
  SOURCES extent_keys.cc member_link.cc ownership.cc remote.cc store_calls.cc
  DEPS cairn_objects_chain cairn_objects_client cairn_objects_token)
