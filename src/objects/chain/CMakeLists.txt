cairn_library(objects_chain
  SOURCES budget.cc buffered_upload.cc caller.cc chain_link.cc chain_reader.cc chain_writer.cc channel.cc data_node.cc
    extent_supply.cc fetcher.cc filler.cc frames.cc locator.cc new_extents.cc node_client.cc open_extent.cc puller.cc
    served_calls.cc served_chain.cc served_disk.cc stripe_fetch.cc
    stripe_link.cc
    access.cc authority.cc guest_disk.cc input_reads.cc maker.cc roster.cc
  DEPS cairn_objects_disk cairn_auth_credentials cairn_env cairn_base absl::btree absl::flat_hash_map
    absl::inlined_vector cairn_bridge cairn_objects_cipher)
cairn_test(objects_chain_test SOURCES chain_test.cc formats_test.cc DEPS cairn_objects_chain cairn_env_sim cairn_tls)
