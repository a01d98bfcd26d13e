#include "src/config/member_flags.h"

#include "src/services/frontend/config/flags.h"

namespace cairn::config {

Result<config::Config> ReadMemberFlags(std::span<const std::string> flags,
                                       const membership::LookUp& look_up) {
  const auto values = config::ReadFlags(config::ProcessFlags(), flags, {});
  if (!values.ok()) return values.status();
  auto made = config::MakeConfig(*values, look_up);
  if (!made.ok()) return made;
  if (!made->doubts.empty()) return Status(StatusCode::kInvalidArgument, made->doubts.front());
  if (!made->first_start.ok()) return made->first_start;
  return made;
}

}  // namespace cairn::config
