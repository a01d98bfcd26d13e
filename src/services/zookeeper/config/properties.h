// Java's files of properties, such as ZooKeeper's zoo.cfg.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::config {

struct Property {
  std::string key;
  std::string value;  // without the blanks around it
  size_t line = 0;    // where it begins, from 1
};

// In the order of the text. Every text is valid:
//   - '=', ':' or a blank ends a key.
//   - A line that begins with '#' or '!' is a comment.
//   - A backslash escapes the next character, or continues the line.
std::vector<Property> ReadProperties(std::string_view text);

}  // namespace cairn::config
