# A mount without its kernel: the cache under locks, the journal, and the gate to the kernel's caches.
cairn_library(mount_client
  SOURCES acl.cc cache.cc calls.cc client.cc file_locking.cc files.cc cache_gate.cc journal.cc link.cc listing.cc locks.cc
    names.cc offsets.cc parts.cc permissions.cc quota.cc reader.cc xattrs.cc
  DEPS cairn_mount_wire absl::btree absl::flat_hash_map absl::flat_hash_set absl::node_hash_map)
cairn_test(mount_client_test SOURCES attribute_reply_test.cc client_test.cc listing_test.cc offsets_test.cc
    shortcuts_test.cc
  DEPS cairn_mount_client cairn_env_sim)
