#include <algorithm>

#include "sim/zookeeper/checkers.h"

namespace cairn::sim::zk {
namespace {

// No server can warn a program that is paused, or whose bytes are held up. So its belief counts
// only for as long as it would have lasted otherwise.
std::vector<Ledger::Hold> JustifiedHolds(const Ledger& ledger,
                                         std::span<const Dialogue> dialogues) {
  std::vector<Ledger::Hold> holds;
  for (Ledger::Hold hold : ledger.holds) {
    env::Time trusted_until;
    for (const Dialogue& dialogue : dialogues) {
      if (dialogue.welcome.session != hold.session || dialogue.welcomed > hold.from) continue;
      trusted_until = std::max(trusted_until, dialogue.signs_of_life.back() + Trust(dialogue));
    }
    hold.to = std::min(hold.to, trusted_until);
    if (hold.from < hold.to) holds.push_back(hold);
  }
  std::ranges::stable_sort(holds, {}, &Ledger::Hold::from);
  return holds;
}

void CheckQueue(const Ledger& ledger, const Model& model, Violations& violations) {
  std::vector<Ledger::Taking> taken = ledger.taken;
  std::ranges::stable_sort(taken, {}, &Ledger::Taking::zxid);
  const auto wrong = std::ranges::adjacent_find(taken, std::greater_equal(), &Ledger::Taking::item);
  if (wrong != taken.end())
    violations.Report("recipes", wrong->item + " is taken twice, or out of turn");
  for (const std::string& item : ledger.offered) {
    if (ledger.claimed.contains(item) || model.Find(item, model.zxid()) != nullptr) continue;
    return violations.Report("recipes", item + " is lost");
  }
}

}  // namespace

void CheckRecipes(const Ledger& ledger, std::span<const Dialogue> dialogues, const Model& model,
                  Violations& violations) {
  std::map<std::string_view, env::Time> held_until;
  for (const Ledger::Hold& hold : JustifiedHolds(ledger, dialogues)) {
    const auto report = [&](std::string_view what) {
      violations.Report(
          "recipes", fmt::format("session {:x} holds {} from {} ms on, {}", hold.session, hold.what,
                                 hold.from.since_start / env::milliseconds(1), what));
    };
    if (hold.from < std::exchange(held_until[hold.what], hold.to))
      return report("and so does another");
    const auto slips = [&](const Ledger::Passage& p) {
      return hold.from < p.arrived && p.passed < hold.to;
    };
    if (hold.what == kBarrier && std::ranges::any_of(ledger.passages, slips))
      return report("but somebody passes");
  }
  CheckQueue(ledger, model, violations);
}

}  // namespace cairn::sim::zk
