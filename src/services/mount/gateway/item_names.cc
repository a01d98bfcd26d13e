#include "src/services/mount/gateway/item_names.h"

#include <array>
#include <variant>
#include <vector>

#include "src/base/text.h"

namespace cairn::mount {

std::string_view CallOfItem(const Item& item) {
  constexpr std::array kCalls = {"Make",        "Link",  "Unlink",        "Rename",
                                 "Write",       "Punch", "SetAttributes", "SetXattr",
                                 "SetFileLock", "Link",  "Unlink"};
  static_assert(kCalls.size() == std::variant_size_v<decltype(Item::change)>);
  return kCalls[item.change.index()];
}

std::string KeyOfItem(const Item& item) {
  const auto entry = [](Ino in, const std::string& name) {
    return std::to_string(in.value) + '/' + name;
  };
  const auto key_of = [&](const auto& change) {
    std::vector<std::string> parts;
    if constexpr (requires { change.ino; }) parts.push_back(std::to_string(change.ino.value));
    if constexpr (requires { change.parent; }) parts.push_back(entry(change.parent, change.name));
    if constexpr (requires { change.to_name; })
      parts = {entry(change.from_parent, change.from_name),
               entry(change.to_parent, change.to_name)};
    return Join(parts, " ");
  };
  return std::visit(key_of, item.change);
}

}  // namespace cairn::mount
