// Plans what is set within a store: a file system's schedule and subtrees, and a volume's history.
#include <map>
#include <set>

#include "src/operations/common/volume_history.h"
#include "src/operations/declare/plan.h"
#include "src/services/mount/wiring/requests.h"

namespace cairn::declare {
namespace {

class SubtreesPlanner {
 public:
  // The references outlive it.
  SubtreesPlanner(const std::string& file_system, const mount::FileSystemSetup& setup, Plan* plan)
      : file_system_(file_system), plan_(*plan) {
    for (const mount::SubtreeSetup& subtree : setup.subtrees) {
      present_[subtree.path] = &subtree;
      paths_.insert(subtree.path);
      if (subtree.permitted_path != subtree.path) moved_to_[subtree.permitted_path] = subtree.path;
    }
  }

  Status PlanSubtree(const Subtree& wanted) {
    const std::string& path = wanted.name;
    if (!declared_.insert(path).second) return Conflict(wanted, Quoted(path) + " comes twice");
    // A new one would take its path, and its users would find an empty folder.
    if (const auto moved = moved_to_.find(path); moved != moved_to_.end()) {
      Warn(wanted, "was moved to " + Quoted(moved->second) +
                       "; rename it back, or declare that path instead");
      return OkStatus();
    }
    if (const auto found = present_.find(path); found != present_.end()) {
      PlanExisting(wanted, *found->second);
      return OkStatus();
    }
    if (const std::string other = AboveOrBelow(path); !other.empty())
      return Conflict(wanted, Quoted(other) + " is a subtree too, and subtrees cannot be nested");
    paths_.insert(path);
    const uint64_t quota = wanted.quota.value_or(0);
    Add(wanted,
        "create " + NameOf(wanted) + (quota > 0 ? " with the quota " + QuotaText(quota) : ""),
        {Verb::kSubtree, file_system_, quota, path, wanted.owner});
    return OkStatus();
  }

 private:
  using Verb = mount::OperatorRequest::Verb;

  void PlanExisting(const Subtree& wanted, const mount::SubtreeSetup& present) {
    if (present.incomplete || present.permitted_path != present.path) {
      Add(wanted, (present.incomplete ? "complete " : "confirm the path of ") + NameOf(wanted),
          {Verb::kSubtree, file_system_, 0, wanted.name, wanted.owner});
    } else if (wanted.owner && *wanted.owner != present.owner) {
      Warn(wanted, "keeps the owner " + std::to_string(present.owner.first) + ":" +
                       std::to_string(present.owner.second) +
                       "; change that with chown on a mount");
    }
    if (!wanted.quota || *wanted.quota == present.quota) return;
    Add(wanted, "set the quota of " + NameOf(wanted) + " to " + QuotaText(*wanted.quota),
        {Verb::kSubtreeQuota, file_system_, *wanted.quota, wanted.name});
  }

  // The path of such a subtree, or nothing.
  std::string AboveOrBelow(const std::string& path) const {
    for (size_t end = path.find('/', 1); end != path.npos; end = path.find('/', end + 1)) {
      if (paths_.contains(path.substr(0, end))) return path.substr(0, end);
    }
    const auto below = paths_.lower_bound(path + "/");
    return below != paths_.end() && below->starts_with(path + "/") ? *below : "";
  }

  std::string NameOf(const Subtree& subtree) const {
    return "the subtree " + file_system_ + ":" + subtree.name;
  }
  void Add(const Subtree& wanted, const std::string& text, const mount::OperatorRequest& request) {
    plan_.Add(wanted, text, ChangeContents{request});
  }
  void Warn(const Subtree& wanted, const std::string& text) {
    plan_.warnings.push_back(wanted.where + ": " + NameOf(wanted) + " " + text);
  }

  const std::string& file_system_;
  Plan& plan_;
  std::map<std::string, const mount::SubtreeSetup*> present_;
  std::map<std::string, std::string> moved_to_;
  std::set<std::string> declared_, paths_;  // the second has the present and the planned ones
};

Status PlanFileSystem(const Store& wanted, const ContentFacts& facts, Plan* plan) {
  const auto found = facts.file_systems.find(wanted.name);
  const bool exists = found != facts.file_systems.end();
  const mount::FileSystemSetup setup = exists ? found->second : mount::FileSystemSetup();
  if (wanted.schedule && (!exists || wanted.schedule->value != setup.schedule)) {
    const mount::Schedule& schedule = wanted.schedule->value;
    plan->Add(wanted.schedule->where,
              "set the schedule of the file system " + wanted.name + " to " +
                  mount::ScheduleText(schedule),
              {ChangeContents{mount::ScheduleRequest(wanted.name, schedule)}});
  }
  SubtreesPlanner planner(wanted.name, setup, plan);
  for (const Subtree& subtree : wanted.subtrees) {
    if (Status s = planner.PlanSubtree(subtree); !s.ok()) return s;
  }
  return OkStatus();
}

void PlanHistory(const Store& wanted, const ContentFacts& facts, Plan* plan) {
  if (!wanted.keep_ms) return;
  const uint64_t keep_ms = wanted.keep_ms->value;
  const auto found = facts.keep_ms.find(wanted.name);
  if (found != facts.keep_ms.end() && found->second == keep_ms) return;
  plan->Add(
      wanted.keep_ms->where,
      "keep the history of the volume " + wanted.name + " for " + volumes::LengthInWords(keep_ms),
      {ChangeContents{ChangeContents::History{wanted.name, keep_ms}}});
}

}  // namespace

Status PlanContents(const Declaration& all, const ContentFacts& facts, Plan* plan) {
  plan->BeginStage();
  for (const Store& store : all.stores) {
    if (Status s = PlanFileSystem(store, facts, plan); !s.ok()) return s;
  }
  for (const Store& store : all.stores) PlanHistory(store, facts, plan);
  return OkStatus();
}

}  // namespace cairn::declare
