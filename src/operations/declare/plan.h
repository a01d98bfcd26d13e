// Plan: the steps from a cluster's Facts to a Declaration. Nothing here calls the cluster, or prints.
#pragma once

#include <map>
#include <string>
#include <variant>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/reason.h"
#include "src/operations/declare/declaration.h"
#include "src/operations/declare/facts.h"

namespace cairn::declare {

// As users::UserCalls::Change takes it, with one to three fields.
struct AuthCall {
  std::string method;
  std::vector<std::string> fields;
  Reason harmless = Reason::kNone;
};
struct Grant {
  std::string role;
  auth::Permission permission;
};
struct CloseCluster {};
struct ChangeSettings {
  std::map<std::string, std::string> values;
};
struct ChangeStore {
  Store store;
  bool creates = false;  // false: it sets the quota
};
struct AwaitStore {
  Store store;
};
using Action = std::variant<AuthCall, Grant, CloseCluster, ChangeSettings, ChangeStore, AwaitStore,
                            catalogpb::Webhook, catalogpb::Write>;

struct Step {
  std::string where;
  std::string text;  // such as "create the bucket a"; empty: nobody can tell if it changes anything
  std::vector<Action> actions;
};

struct Plan {
  std::vector<Step> steps;
  std::vector<std::string> warnings;

  void Add(const Named& thing, std::string text, Action action) {
    steps.push_back({thing.where, std::move(text), {std::move(action)}});
  }
};

// The command's own, if it has one. No step may lock it out.
struct Login {
  std::string user, password;
};

// An error names the line that does not fit the cluster.
Result<Plan> MakePlan(const Declaration& all, const Facts& facts, const Login& login);

// Whether the store has a leader and its declared quota.
bool Serves(const cairnpb::StoreList& list, const Store& store);

// The parts of MakePlan.
Status PlanUsers(const Declaration& all, const UserFacts& facts, const Login& login, Plan* plan);
Status PlanStores(const Declaration& all, const cairnpb::StoreList& list, Plan* plan);
Status PlanObjects(const Declaration& all, const ObjectFacts& facts, Plan* plan);

inline Status Conflict(const Named& thing, const std::string& why) {
  return Invalid(thing.where + ": " + why);
}
// `count` includes `thing`, and those that exist.
Status CheckLimit(const Named& thing, size_t count, size_t limit, const std::string& things);
std::string QuotaText(uint64_t bytes);

}  // namespace cairn::declare
