// Looks up variables in a list of "NAME=value".
#pragma once

#include <initializer_list>
#include <span>
#include <string>
#include <string_view>

#include "src/base/text.h"

namespace cairn::s3 {

// The first of them that is set and not empty.
inline std::string FirstVariable(std::span<const std::string> variables,
                                 std::initializer_list<std::string> names) {
  for (const std::string& name : names) {
    for (const std::string& entry : variables) {
      if (!entry.starts_with(name + "=")) continue;
      const std::string_view value = Trim(std::string_view(entry).substr(name.size() + 1));
      if (!value.empty()) return std::string(value);
    }
  }
  return "";
}

}  // namespace cairn::s3
