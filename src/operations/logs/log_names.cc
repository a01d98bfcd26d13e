#include "src/operations/logs/log_names.h"

#include "src/base/log.h"

namespace cairn::logging {

void LogNames::SetSelf(NodeId id, const std::string& name) {
  Set(id, name);
  const std::lock_guard lock(mutex_);
  self_ = {name, id == kNobody ? "" : log::Hex(id.value)};
}

void LogNames::Set(NodeId id, const std::string& name) {
  if (id == kNobody || name.empty()) return;
  const std::lock_guard lock(mutex_);
  names_[log::Hex(id.value)] = name;
}

LogNames::Self LogNames::self() const {
  const std::lock_guard lock(mutex_);
  return self_;
}

std::string LogNames::Find(std::string_view id) const {
  const std::lock_guard lock(mutex_);
  const auto found = names_.find(id);
  return found == names_.end() ? "" : found->second;
}

}  // namespace cairn::logging
