#include "src/operations/declare/apply.h"

#include <algorithm>
#include <utility>

#include "proto/etcd/rpc.pb.h"
#include "src/base/retry.h"
#include "src/operations/common/volume_history.h"
#include "src/operations/declare/chains.h"
#include "src/operations/settings/calls.h"
#include "src/operations/users/user_calls.h"
#include "src/services/frontend/auth_calls.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/store_calls.h"
#include "src/services/frontend/traffic/calls.h"
#include "src/services/mount/wiring/requests.h"
#include "src/services/objects/verbs.h"
#include "src/services/s3/gateway/outcomes.h"
#include "src/store/alarm/alarms.h"
#include "src/store/auth/rights.h"

namespace cairn::declare {
namespace {

// An error that no outage explains may still come from a race with another process.
constexpr int kMostRefusals = 8;

template <class Request, class Answer, class Judge>
Link LinkOf(const frontend::Call<Request, Answer>& call,
            const std::type_identity_t<Request>& request, Judge judge) {
  return {call.path, frontend::Serialize(request), [judge](const Result<std::string>& bytes) {
            const Result<Answer> answer = frontend::ParseAnswer<Answer>(bytes);
            return answer.ok() ? judge(*answer) : answer.status();
          }};
}

constexpr auto kRefusalIn = [](const auto& answer) {
  return answer.refusal.empty() ? OkStatus() : Invalid(answer.refusal);
};

Link LinkOf(const AuthCall& call) {
  const auto take = [harmless = call.harmless](const Result<std::string>& answer) {
    const Status& s = answer.status();
    if (s.code() != StatusCode::kAborted)
      return harmless != Reason::kNone && etcd::IsEtcdError(s, harmless) ? OkStatus() : s;
    // Some store lacks the change, but the next one may still be needed.
    frontend::Complain(s.message(), 0);
    return OkStatus();
  };
  const bool has_password = call.method == "UserAdd" || call.method == "UserChangePassword";
  return {users::AuthPath(call.method), users::AuthRequest(call.fields), take,
          has_password && !call.fields[1].empty()};
}

Link LinkOf(CloseCluster) {
  return LinkOf(frontend::kSetClosedCall, std::string(auth::kClosedMessage),
                [](const auto&) { return OkStatus(); });
}

Link LinkOf(const auth::LimitChange& change) {
  return LinkOf(traffic::kSetLimitCall, change, [](const auto&) { return OkStatus(); });
}

Link LinkOf(const ChangeSettings& change) {
  return LinkOf(frontend::kChangeSettingsCall, {.values = change.values}, kRefusalIn);
}

Link LinkOf(const ChangeStore& change) {
  const Store& store = change.store;
  if (store.kind == Store::Kind::kFileSystem) {
    using enum mount::OperatorRequest::Verb;
    return LinkOf(mount::kOperatorCall,
                  {change.creates ? kCreate : kQuota, store.name, store.quota.value_or(0)},
                  kRefusalIn);
  }
  const bool volume = store.kind == Store::Kind::kVolume;
  cairnpb::StoreRequest request;
  request.set_name(store.name);
  if (store.quota || volume) request.set_quota_bytes(mount::QuotaInMap(store.quota.value_or(0)));
  const auto& call = !change.creates         ? frontend::kSetQuotaCall
                     : volume                ? frontend::kCreateVolumeCall
                     : store.sharded == true ? frontend::kCreateShardedCall
                                             : frontend::kCreateStoreCall;
  return LinkOf(call, request, [&store](const cairnpb::StoreChanged& changed) {
    if (changed.open())
      frontend::Complain(store.name + " is open to everybody until you run `cairn user close`", 0);
    return OkStatus();
  });
}

Link LinkOf(const ChangePort& change) {
  cairnpb::StoreRequest request;
  request.set_name(change.store);
  request.set_port(change.port);
  return LinkOf(frontend::kSetPortCall, request, [](const auto&) { return OkStatus(); });
}

Link LinkOf(const catalogpb::Write& write) {
  return LinkOf(objects::calls::kWrite, write, [](const catalogpb::WriteReply& reply) -> Status {
    if (reply.outcome() == catalogpb::OK) return OkStatus();
    if (reply.outcome() == catalogpb::NO_SUCH_USER)
      return {StatusCode::kUnavailable, "the store `files` does not know its user yet"};
    return Invalid(s3::ErrorOfOutcome(reply.outcome()).message);
  });
}

Status CarryOut(const ChangeContents& contents, client::BlockingClient& cluster) {
  if (const auto* history = std::get_if<ChangeContents::History>(&contents.change))
    return volumes::KeepHistory(cluster.options(), history->volume, history->keep_ms).status();
  const auto answer = mount::Perform(cluster, std::get<mount::OperatorRequest>(contents.change));
  return answer.ok() ? kRefusalIn(*answer) : answer.status();
}

Status Cannot(const Step& step, const Status& why) {
  return {why.code(), step.where + ": cannot " + (step.text.empty() ? "set this" : step.text) +
                          ": " + why.message()};
}

// Carries out a plan, and prints its steps in their order.
class PlanRunner {
 public:
  PlanRunner(const Plan& plan, client::BlockingClient& cluster, const ApplyOptions& options)
      : steps_(plan.steps), cluster_(cluster), options_(options) {}

  Status Run() {
    Status s;
    for (size_t first = 0, end = 0; s.ok() && first < steps_.size(); first = end) {
      for (++end; end < steps_.size() && steps_[end].after != After::kAll;) ++end;
      s = RunStage(first, end);
    }
    // Other chains may have got past the step that has failed.
    for (; told_ < steps_.size(); ++told_) Tell(told_);
    return s;
  }

  size_t changes() const { return changes_; }
  // The texts of the steps that are not done.
  const std::vector<std::string>& left() const { return left_; }

 private:
  Status RunStage(size_t first, size_t end) {
    if (options_.dry_run) {
      for (size_t i = first; i < end; ++i) Finish(i);
      return OkStatus();
    }
    std::vector<Chain> chains;
    for (size_t i = first; i < end; ++i) {
      const Step& step = steps_[i];
      if (const auto* awaited = std::get_if<AwaitStores>(&step.actions.front()))
        return Await(i, awaited->stores);
      if (const auto* contents = std::get_if<ChangeContents>(&step.actions.front())) {
        if (const Status s = CarryOut(*contents, cluster_); !s.ok()) return Cannot(step, s);
        Finish(i);
        continue;
      }
      if (step.after != After::kPrevious) chains.emplace_back();
      for (const Action& action : step.actions) chains.back().push_back(LinkFor(i, action));
    }
    return RunChains(std::move(chains), cluster_);
  }

  Link LinkFor(size_t i, const Action& action) {
    Link link = std::visit(
        [](const auto& each) -> Link {
          if constexpr (requires { LinkOf(each); }) return LinkOf(each);
          return {};
        },
        action);
    const bool is_last = &action == &steps_[i].actions.back();
    link.take = [this, i, is_last, take = std::move(link.take)](const Result<std::string>& answer) {
      if (const Status s = take(answer); !s.ok()) return Cannot(steps_[i], s);
      if (is_last) Finish(i);
      return OkStatus();
    };
    return link;
  }

  // Members report their stores once a second. Until then, a repetition would see the old state.
  Status Await(size_t i, const std::vector<Store>& stores) {
    for (;;) {
      const Result<cairnpb::StoreList> list = ListStores(cluster_);
      if (!list.ok()) return Cannot(steps_[i], list.status());
      const Store* const late = FirstNotServing(*list, stores);
      if (late == nullptr) break;
      const Status why(StatusCode::kUnavailable,
                       late->name + " does not serve yet; see `cairn store ls`");
      if (!options_.wait(why)) return Cannot({late->where, "", {}}, why);
    }
    Finish(i);
    return OkStatus();
  }

  void Finish(size_t i) {
    done_[i] = true;
    for (; told_ < steps_.size() && done_[told_]; ++told_) Tell(told_);
  }

  void Tell(size_t i) {
    const std::string& text = steps_[i].text;
    if (text.empty()) return;
    if (!done_[i]) return left_.push_back(text);
    frontend::Say((options_.dry_run ? "would " : "done: ") + text);
    ++changes_;
  }

  const std::vector<Step>& steps_;
  client::BlockingClient& cluster_;
  const ApplyOptions& options_;
  std::vector<bool> done_ = std::vector<bool>(steps_.size());
  size_t told_ = 0, changes_ = 0;
  std::vector<std::string> left_;
};

struct Progress {
  bool began = false;
  size_t changes = 0;
  std::vector<std::string> left;  // the texts of the last plan's steps that are not done
  size_t fewest_steps = SIZE_MAX;
  int refusals = 0;  // since the plan has last become shorter
};

Status Attempt(const Declaration& all, client::BlockingClient& cluster, const ApplyOptions& options,
               Progress* progress) {
  const Result<Facts> facts = ReadFacts(all, cluster);
  if (!facts.ok()) return facts.status();
  if (Status s = progress->began ? OkStatus() : CheckNamesakes(all, *facts); !s.ok()) return s;
  const Result<Plan> plan = MakePlan(all, *facts, options.login);
  if (!plan.ok()) return plan.status();
  for (const std::string& warning : plan->warnings) frontend::Complain(warning, 0);
  if (plan->steps.size() < progress->fewest_steps) {
    progress->fewest_steps = plan->steps.size();
    progress->refusals = 0;
  }
  if (!plan->steps.empty()) progress->began = true;
  PlanRunner runner(*plan, cluster, options);
  Status done = runner.Run();
  progress->changes += runner.changes();
  progress->left = runner.left();
  return done;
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

Result<bool> Apply(const Declaration& all, client::BlockingClient& cluster,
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
    // No race with another process explains a wrong login, or a cluster without room.
    const bool hopeless = !progress.began && (s.code() == StatusCode::kUnauthenticated ||
                                              s.code() == StatusCode::kOutOfRange);
    if (hopeless || (!IsOutage(s) && ++progress.refusals == kMostRefusals) || !options.wait(s))
      return Status{
          s.code(),
          s.message() + (progress.began
                             ? ". Earlier changes stay, and a repetition goes on from there"
                             : ". Nothing was changed")};
  }
}

}  // namespace cairn::declare
