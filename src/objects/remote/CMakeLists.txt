# The object store for a process outside the members, and the members' end of that.
cairn_library(objects_remote
  SOURCES member_link.cc remote.cc store_calls.cc token.cc
  DEPS cairn_objects_chain cairn_objects_client absl::strings)
