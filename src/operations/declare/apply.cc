#include "src/operations/declare/apply.h"

#include <algorithm>

#include "proto/etcd/rpc.pb.h"
#include "src/operations/settings/calls.h"
#include "src/operations/users/user_calls.h"
#include "src/services/frontend/auth_calls.h"
#include "src/services/frontend/store_calls.h"
#include "src/services/mount/wiring/calls.h"
#include "src/services/objects/verbs.h"
#include "src/services/s3/gateway/outcomes.h"
#include "src/services/s3/wiring/webhook_command.h"
#include "src/store/alarm/alarms.h"
#include "src/store/auth/rights.h"

namespace cairn::declare {
namespace {

// An error that no outage explains may still come from a race with another process.
constexpr int kMostRefusals = 8;

bool IsOutage(const Status& why) {
  return why.code() == StatusCode::kUnavailable || why.code() == StatusCode::kDeadlineExceeded;
}

// Carries out the actions of one step.
class StepRunner {
 public:
  StepRunner(frontend::RootClient& cluster, const ApplyOptions& options)
      : cluster_(cluster), options_(options), users_(cluster) {}

  Status Run(const Step& step) {
    Status done;
    for (const Action& action : step.actions) {
      if (done.ok()) done = std::visit([this](const auto& each) { return Do(each); }, action);
    }
    if (!users_.incomplete().ok()) frontend::Complain(users_.incomplete().message(), 0);
    return done;
  }

 private:
  Status Do(const AuthCall& call) {
    const std::vector<std::string>& fields = call.fields;
    if (fields.size() == 1) return users_.Change(call.method, {fields[0]}, call.harmless);
    if (fields.size() == 2)
      return users_.Change(call.method, {fields[0], fields[1]}, call.harmless);
    return users_.Change(call.method, {fields[0], fields[1], fields[2]}, call.harmless);
  }

  Status Do(const Grant& grant) { return users_.Grant(grant.role, grant.permission); }

  Status Do(CloseCluster) {
    return cluster_.Tell(frontend::kSetClosedCall, std::string(auth::kClosedMessage)).status();
  }

  Status Do(const ChangeSettings& change) {
    const auto answer = cluster_.Ask(frontend::kChangeSettingsCall, {.values = change.values});
    if (!answer.ok()) return answer.status();
    return answer->refusal.empty() ? OkStatus() : Invalid(answer->refusal);
  }

  Status ChangeFileSystem(const Store& store, bool creates) {
    using enum mount::OperatorRequest::Verb;
    const mount::OperatorRequest request{creates ? kCreate : kQuota, store.name,
                                         store.quota.value_or(0)};
    const Result<mount::OperatorAnswer> answer = cluster_.Tell(mount::kOperatorCall, request);
    if (!answer.ok()) return answer.status();
    return answer->refusal.empty() ? OkStatus() : Invalid(answer->refusal);
  }

  Status Do(const ChangeStore& change) {
    const auto& [store, creates] = change;
    if (store.kind == Store::Kind::kFileSystem) return ChangeFileSystem(store, creates);
    const bool volume = store.kind == Store::Kind::kVolume;
    cairnpb::StoreRequest request;
    request.set_name(store.name);
    if (store.quota || volume) request.set_quota_bytes(mount::QuotaInMap(store.quota.value_or(0)));
    const auto& call = !creates                ? frontend::kSetQuotaCall
                       : volume                ? frontend::kCreateVolumeCall
                       : store.sharded == true ? frontend::kCreateShardedCall
                                               : frontend::kCreateStoreCall;
    const Result<cairnpb::StoreChanged> changed = cluster_.Tell(call, request);
    if (changed.ok() && changed->open())
      frontend::Complain(store.name + " is open to everybody until you run `cairn user close`", 0);
    return changed.status();
  }

  // Members report their stores once a second. Until then, a repetition would see the old state.
  Status Do(const AwaitStore& awaited) {
    Status late(StatusCode::kUnavailable,
                awaited.store.name + " does not serve yet; see `cairn store ls`");
    for (;;) {
      const Result<cairnpb::StoreList> list = ListStores(cluster_);
      if (!list.ok() || Serves(*list, awaited.store)) return list.status();
      if (!options_.wait(late)) return late;
    }
  }

  Status Do(const catalogpb::Webhook& webhook) { return s3::SetWebhook(cluster_, webhook); }

  Status Do(const catalogpb::Write& write) {
    const auto reply = cluster_.Tell(objects::calls::kWrite, write);
    if (!reply.ok() || reply->outcome() == catalogpb::OK) return reply.status();
    if (reply->outcome() == catalogpb::NO_SUCH_USER)
      return {StatusCode::kUnavailable, "the store `files` does not know its user yet"};
    return Invalid(s3::ErrorOfOutcome(reply->outcome()).message);
  }

  frontend::RootClient& cluster_;
  const ApplyOptions& options_;
  users::UserCalls users_;
};

struct Progress {
  bool began = false;
  size_t changes = 0;
  std::vector<std::string> left;  // the texts of the last plan's steps that are not done
  size_t fewest_steps = SIZE_MAX;
  int refusals = 0;  // since the plan has last become shorter
};

Status Attempt(const Declaration& all, frontend::RootClient& cluster, const ApplyOptions& options,
               Progress* progress) {
  const Result<Facts> facts = ReadFacts(all, cluster);
  if (!facts.ok()) return facts.status();
  const Result<Plan> plan = MakePlan(all, *facts, options.login);
  if (!plan.ok()) return plan.status();
  for (const std::string& warning : plan->warnings) frontend::Complain(warning, 0);
  if (plan->steps.size() < progress->fewest_steps) {
    progress->fewest_steps = plan->steps.size();
    progress->refusals = 0;
  }
  progress->left.clear();
  for (const Step& step : plan->steps) {
    if (!step.text.empty()) progress->left.push_back(step.text);
  }
  for (const Step& step : plan->steps) {
    progress->began = true;
    if (const Status s = options.dry_run ? OkStatus() : StepRunner(cluster, options).Run(step);
        !s.ok())
      return {s.code(), step.where + ": cannot " + (step.text.empty() ? "set this" : step.text) +
                            ": " + s.message()};
    if (step.text.empty()) continue;
    frontend::Say((options.dry_run ? "would " : "done: ") + step.text);
    ++progress->changes;
    progress->left.erase(progress->left.begin());
  }
  return OkStatus();
}

}  // namespace

Result<bool> IsFenced(frontend::RootClient& cluster) {
  const auto status = frontend::ParseAnswer<etcdserverpb::AlarmResponse>(
      cluster.Ask("/etcdserverpb.Maintenance/Alarm", {}));
  if (!status.ok()) return status.status();
  return std::ranges::any_of(status->alarms(), [](const etcdserverpb::AlarmMember& each) {
    return alarm::Type{static_cast<int32_t>(each.alarm())} == alarm::Type::kFenced;
  });
}

Result<bool> Apply(const Declaration& all, frontend::RootClient& cluster,
                   const ApplyOptions& options) {
  for (Progress progress;;) {
    const Status s = Attempt(all, cluster, options, &progress);
    if (s.ok() && progress.changes == 0) frontend::Say("nothing to change");
    if (s.ok()) return true;
    // The plan may also fail, because a standby has another site's objects.
    const bool refused = progress.began || !(IsOutage(s) || options.dry_run);
    if (const Result<bool> fenced = refused ? IsFenced(cluster) : false; fenced.ok() && *fenced) {
      for (const std::string& text : progress.left) frontend::Say("put off: " + text);
      frontend::Complain(s.message(), 0);
      return false;
    }
    const bool hopeless = s.code() == StatusCode::kUnauthenticated && !progress.began;
    if (hopeless || (!IsOutage(s) && ++progress.refusals == kMostRefusals) || !options.wait(s))
      return Status{
          s.code(),
          s.message() + (progress.began
                             ? ". Earlier changes stay, and a repetition goes on from there"
                             : ". Nothing was changed")};
  }
}

}  // namespace cairn::declare
