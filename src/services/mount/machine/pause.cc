#include "src/services/mount/machine/pause.h"

#include <algorithm>

#include "src/base/quoted.h"

namespace cairn::mount {

// A lapsed session counts, because its mount may only be cut off, with changes that it has accepted.
bool HoldsPauseUp(const Head& head, const Session& session) {
  return head.paused_for != 0 && session.paused != head.pauses && !session.read_only &&
         !session.evicted && !session.is_operator();
}

std::string DescribeUnpaused(const Machine& machine, std::string_view file_system) {
  const auto holds_up = [&](const auto& each) { return HoldsPauseUp(machine.head(), each.second); };
  const auto first = std::ranges::find_if(machine.sessions(), holds_up);
  if (first == machine.sessions().end()) return "";
  const auto& [id, session] = *first;
  std::string text = "the file system " + Quoted(file_system) + " waits for the mount";
  text += " on " + Quoted(session.host);
  if (const auto all = std::ranges::count_if(machine.sessions(), holds_up); all > 1)
    text += ", and for " + std::to_string(all - 1) + " more";
  text += session.lapsed ? "; it is out of touch" : "; it is slow, cut off, or of release 0.5.0";
  return text +
         ", and may have unsaved changes; unmount it, or give them up with `cairn fs evict " +
         std::string(file_system) + " " + std::to_string(id.value) + "`";
}

}  // namespace cairn::mount
