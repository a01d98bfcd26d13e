// Finds the name that a mistyped word was meant to be.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace cairn::config {

// A remark for a message, such as " (did you mean --name?)". `prefix` comes before the name in it.
// Empty if no name is close to `word`.
std::string DidYouMean(std::string_view word, std::span<const std::string_view> names,
                       std::string_view prefix);

}  // namespace cairn::config
