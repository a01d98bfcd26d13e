# Only a header. Its users link cairn_env and absl::inlined_vector.
cairn_test(framing_test SOURCES framing_test.cc DEPS cairn_env cairn_base absl::inlined_vector)
