// What the coordinator tells the audit log. A member knows files by their inodes, not their paths.
#include <array>
#include <string>
#include <variant>

#include "src/base/audit.h"
#include "src/base/text.h"
#include "src/services/mount/gateway/coordinator.h"

namespace cairn::mount {

void Coordinator::Audit(LinkId id, std::string_view call, std::string_view key,
                        std::string_view refusal) const {
  const auto found = visitors_.find(id);
  if (found == visitors_.end()) return;
  const Visitor& visitor = found->second;
  audit::Write(refusal.empty() ? audit::Kind::kAccess : audit::Kind::kRefusal,
               {.service = "mount",
                .call = call,
                .user = visitor.caller.name,
                .certificate = visitor.certificate,
                .peer = visitor.peer,
                .target = visitor.hello.name,
                .key = key,
                .error = refusal});
}

void Coordinator::AuditItems(LinkId id, const op::Batch& batch) const {
  constexpr std::array kCalls = {"Make",        "Link",  "Unlink",        "Rename",
                                 "Write",       "Punch", "SetAttributes", "SetXattr",
                                 "SetFileLock", "Link",  "Unlink"};
  static_assert(kCalls.size() == std::variant_size_v<decltype(Item::change)>);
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
  for (const Item& item : batch.items)
    Audit(id, kCalls[item.change.index()], std::visit(key_of, item.change));
}

}  // namespace cairn::mount
