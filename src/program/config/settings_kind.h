// Tells the files of settings apart, for the message when one is given in the place of another.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::config {

enum class SettingsKind : uint8_t { kYaml, kZooCfg, kJaas, kVariables };

// If the text seems to be of another kind, and not at all of the wanted one: a message that says
// so, and where that kind belongs.
std::optional<std::string> OtherKindOfSettings(std::string_view text, std::string_view path,
                                               SettingsKind wanted);

}  // namespace cairn::config
