#include "src/cluster/monitor/risk_log.h"

#include <algorithm>

#include "src/base/log.h"

namespace cairn::monitor {

void RiskLog::Follow(const Risks& risks, env::Time now) {
  for (const auto& [headline, subject, finding] : risks) {
    const Known fresh{headline, now, now, finding.severity};
    const auto [place, added] = known_.try_emplace({finding.code, subject}, fresh);
    Known& known = place->second;
    known.seen = now;
    const bool note = finding.severity == cairnpb::Problem::NOTE;
    const bool due = now - known.told >= (note ? kBetweenNotes : kBetweenWarnings);
    if (!added && !due && finding.severity <= known.severity) continue;
    known = fresh;
    const std::string command = finding.command.empty() ? "" : " " + finding.command;
    log::Warn(
        headline,
        {{"what", finding.what}, {"what-to-do", finding.advice + command}, {"read", finding.page}});
  }
  std::erase_if(known_, [&](const auto& entry) {
    if (now - entry.second.seen < kEndsAfter) return false;
    const std::string& subject = entry.first.second;
    // It may have given way to a worse one, and then nothing is well again.
    const auto follows = [&](const Risk& risk) { return risk.subject == subject; };
    if (std::ranges::none_of(risks, follows)) {
      log::Warn("a warning no longer applies",
                {{"warning", entry.second.headline}, {"about", subject}});
    }
    return true;
  });
}

}  // namespace cairn::monitor
