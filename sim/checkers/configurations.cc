#include "sim/checkers/configurations.h"

#include <algorithm>
#include <string>
#include <tuple>

namespace cairn::sim {
namespace {

std::string Text(const raft::ConfState& conf) {
  std::string text = std::to_string(conf.voters.size()) + " voters";
  if (!conf.voters_outgoing.empty())
    text += " and " + std::to_string(conf.voters_outgoing.size()) + " outgoing ones";
  return text + ", " + std::to_string(conf.learners.size()) + " learners";
}

bool Has(const std::vector<NodeId>& nodes, NodeId node) {
  return std::ranges::find(nodes, node) != nodes.end();
}

}  // namespace

void Configurations::OnHeld(NodeId node, LogIndex upto) {
  LogIndex& most = held_[node];
  most = std::max(most, upto);
}

std::pair<LogIndex, const raft::ConfState*> Configurations::LastBelow(const NodeView& view,
                                                                      LogIndex before) const {
  for (auto it = confs_.lower_bound(before); it != confs_.begin();) {
    --it;
    if (it->first > view.last()) continue;
    const auto conf = it->second.find(view.at(it->first).id.term);
    if (conf != it->second.end()) return {it->first, &conf->second};
  }
  return {LogIndex(), &first_};
}

void Configurations::OnView(const NodeView& view, LogIndex at, const raft::ConfState& conf) {
  if (at > view.last()) return;  // its entry is not durable yet, so the view does not show it
  const auto [last, expected] = LastBelow(view, view.last().Next());
  if (at < last || conf != *expected) {
    violations_.Report("configurations", "member " + std::to_string(view.node) +
                                             " uses the configuration " + Text(conf) +
                                             " of entry " + std::to_string(at.value) +
                                             ", but its log has " + Text(*expected) + " at entry " +
                                             std::to_string(last.value));
  }
  if (last.value == 0 || !checked_.insert({last, view.at(last).id.term}).second) return;
  CheckPromotions(view, last, *expected);
}

void Configurations::CheckPromotions(const NodeView& view, LogIndex at,
                                     const raft::ConfState& conf) {
  const auto [before, old] = LastBelow(view, at);
  for (const NodeId node : conf.voters) {
    if (!Has(old->learners, node)) continue;
    // Goes back to the entry that made it a learner.
    LogIndex added = before;
    for (auto [index, earlier] = LastBelow(view, before);
         index.value != 0 && Has(earlier->learners, node);
         std::tie(index, earlier) = LastBelow(view, index)) {
      added = index;
    }
    if (held_[node] >= added.Prev()) continue;
    violations_.Report("configurations",
                       "a learner that was added by entry " + std::to_string(added.value) +
                           " becomes a voter by entry " + std::to_string(at.value) +
                           ", but only holds the log up to " + std::to_string(held_[node].value));
  }
}

}  // namespace cairn::sim
