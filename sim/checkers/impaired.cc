#include "sim/checkers/impaired.h"

#include <string>

namespace cairn::sim {

void ImpairedPromises::OnVote(size_t node, Term term, const Impairment& now) {
  if (!now.rejoins) return;
  violations_.Report("impaired promises", "member " + std::to_string(node) + " votes in term " +
                                              std::to_string(term.value) +
                                              " although it has lost its promises");
}

void ImpairedPromises::OnCampaign(size_t node, Term term, const Impairment& now) {
  OnVote(node, term, now);
  if (!now.state_lost) return;
  violations_.Report("impaired promises", "member " + std::to_string(node) + " campaigns in term " +
                                              std::to_string(term.value) +
                                              " although it has lost its state");
}

void ImpairedPromises::OnMatchSent(size_t node, LogIndex match, const Impairment& now) {
  const std::string who = "member " + std::to_string(node) + " acknowledges its log up to " +
                          std::to_string(match.value);
  if (now.rejoins)
    violations_.Report("impaired promises", who + " although it has lost its promises");
  if (now.lost_from.value != 0 && match >= now.lost_from) {
    violations_.Report("impaired promises", who + " although the data of " +
                                                std::to_string(now.lost_from.value) + " is lost");
  }
}

}  // namespace cairn::sim
