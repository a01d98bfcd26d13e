cairn_library(volumes_link SOURCES link.cc DEPS cairn_url cairn_values cairn_base absl::strings)
cairn_position_independent(cairn_volumes_link)
