// Plan: the steps from a cluster's Facts to a Declaration. Nothing here calls the cluster, or prints.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/reason.h"
#include "src/operations/declare/declaration.h"
#include "src/operations/declare/facts.h"

namespace cairn::declare {

// As users::UserCalls::Change takes it.
struct AuthCall {
  std::string method;
  std::vector<std::string> fields;
  Reason harmless = Reason::kNone;
};
struct CloseCluster {};
struct ChangeSettings {
  std::map<std::string, std::string> values;
};
struct ChangeStore {
  Store store;
  bool creates = false;  // false: it sets the quota
};
struct ChangePort {
  std::string store;
  uint16_t port = 0;
};
// Alone in its stage.
struct AwaitStores {
  std::vector<Store> stores;
};
// It needs another login, or many calls. So such steps run one after another, in a stage of their own.
struct ChangeContents {
  struct History {
    std::string volume;
    uint64_t keep_ms = 0;
  };
  std::variant<History, mount::OperatorRequest> change;
};
using Action = std::variant<AuthCall, CloseCluster, ChangeSettings, ChangeStore, AwaitStores,
                            ChangeContents, ChangePort, catalogpb::Write, auth::LimitChange>;

// The earlier steps that a step must wait for.
enum class After : uint8_t {
  kAll,       // it begins a stage
  kStages,    // those of earlier stages; it begins a chain, and a stage's chains run side by side
  kPrevious,  // also those of its chain
};

struct Step {
  std::string where;
  std::string text;  // such as "create the bucket a"; empty: nobody can tell if it changes anything
  std::vector<Action> actions;
  After after = After::kAll;
};

struct Plan {
  std::vector<Step> steps;
  std::vector<std::string> warnings;

  // These concern the next step that is added.
  void BeginStage() { next_ = After::kAll; }
  void BeginChain() { next_ = std::min(next_, After::kStages); }

  void Add(const std::string& where, std::string text, std::vector<Action> actions) {
    steps.push_back(
        {where, std::move(text), std::move(actions), std::exchange(next_, After::kPrevious)});
  }
  void Add(const Named& thing, std::string text, Action action) {
    Add(thing.where, std::move(text), std::vector{std::move(action)});
  }

 private:
  After next_ = After::kAll;
};

// The command's own, if it has one. No step may lock it out.
struct Login {
  std::string user, password;
};

// An error names the line that does not fit the cluster.
Result<Plan> MakePlan(const Declaration& all, const Facts& facts, const Login& login);

// Names from another system may belong to somebody else here, and both would get the permissions of
// both. So without `merges_users`, each user and role must be missing or just as declared, and no
// key may change its user. That need not hold once a run has begun.
Status CheckNamesakes(const Declaration& all, const Facts& facts);

// The first that lacks a leader or its declared quota, or null.
const Store* FirstNotServing(const cairnpb::StoreList& list, const std::vector<Store>& stores);

// The parts of MakePlan.
Status PlanUsers(const Declaration& all, const UserFacts& facts, const Login& login, Plan* plan);
Status PlanStores(const Declaration& all, const cairnpb::StoreList& list, Plan* plan);
Status PlanObjects(const Declaration& all, const ObjectFacts& facts, Plan* plan);
Status PlanContents(const Declaration& all, const ContentFacts& facts, Plan* plan);

inline Status Conflict(const Named& thing, const std::string& why) {
  return Invalid(thing.where + ": " + why);
}
// `count` includes `thing`, and those that exist. The error is OutOfRange.
Status CheckLimit(const Named& thing, size_t count, size_t limit, const std::string& things);
std::string QuotaText(uint64_t bytes);

}  // namespace cairn::declare
