#include "src/operations/declare/plan.h"

#include "src/base/text.h"
#include "src/services/frontend/client/output.h"

namespace cairn::declare {

Result<Plan> MakePlan(const Declaration& all, const Facts& facts, const Login& login) {
  // Users come first, so that no new store is open for a moment.
  Plan plan;
  if (Status s = PlanUsers(all, facts.users, login, &plan); !s.ok()) return s;
  if (!facts.settings.refusal.empty())
    return Invalid(all.settings.where + ": " + facts.settings.refusal);
  if (!facts.settings.differing.empty()) {
    plan.BeginStage();
    plan.Add(all.settings.where, "change the settings " + Join(facts.settings.differing, ", "),
             {ChangeSettings{all.settings.values}});
  }
  if (Status s = PlanStores(all, facts.stores, &plan); !s.ok()) return s;
  if (Status s = PlanObjects(all, facts.objects, &plan); !s.ok()) return s;
  // These come last, so that a volume whose members are down holds up nothing else.
  if (Status s = PlanContents(all, facts.contents, &plan); !s.ok()) return s;
  return plan;
}

Status CheckLimit(const Named& thing, size_t count, size_t limit, const std::string& things) {
  if (count <= limit) return OkStatus();
  return {StatusCode::kOutOfRange, thing.where + ": a cluster has at most " +
                                       std::to_string(limit) + " " + things +
                                       "; declare fewer, or remove some that exist"};
}

std::string QuotaText(uint64_t bytes) { return bytes == 0 ? "none" : client::SizeCell(bytes).text; }

}  // namespace cairn::declare
