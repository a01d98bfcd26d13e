#include "src/operations/members/members_service.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/apply/fence.h"
#include "src/cluster/member/store_handle.h"
#include "src/env/log_limit.h"
#include "src/operations/common/call_as_root.h"
#include "src/operations/members/applicants.h"
#include "src/operations/members/member_changes.h"
#include "src/services/etcd/restore/freezer.h"
#include "src/services/frontend/call_table.h"
#include "src/services/router/etcd_front_end.h"

namespace cairn::members {
namespace {

// A client that gets no answer by its deadline cannot learn the reason.
constexpr env::Duration kForTheAnswer = env::milliseconds(500);
constexpr env::Duration kBetweenAddressAttempts = env::seconds(1);
// To a member with a replica, and from there to the leader.
constexpr uint8_t kMostHops = 2;
constexpr size_t kMostMemberCalls = 64;

class MembersService final : public frontend::Running {
 public:
  MembersService(env::Env peers, member::Host& host, router::StoreRouter& router,
                 frontend::CallTable& calls, const config::Config& config)
      : host_(host), router_(router), changes_(host) {
    calls.Add(kChangeCall, this, &MembersService::Serve);
    if (config.initial_cluster_state_auto)
      applicants_.emplace(peers, host, changes_, config.initial_cluster_token);
    if (!config.address.empty())
      routines_.Start(0, PublishAddress(TextsOf(config.advertise_peer_urls)));
  }

  void Describe(cairnpb::Vitals*) const override {}

 private:
  using Outcome = MemberChanges::Outcome;

  Outcome Serve(const frontend::Incoming<kChangeCall>& call) {
    if (open_calls_ > kMostMemberCalls)
      co_return Status(StatusCode::kUnavailable, "too many changes of the members wait");
    ++open_calls_;
    Result<Answer> done = co_await Begin(call.request, call.deadline - kForTheAnswer);
    --open_calls_;
    // After these errors the client tries another member.
    const StatusCode code = done.status().code();
    if (done.ok() || code == StatusCode::kUnavailable || code == StatusCode::kDeadlineExceeded)
      co_return done;
    co_return Answer{done.status()};
  }

  Outcome Begin(const Request& request, env::Time deadline) {
    const Who& who = request.member;
    switch (request.verb) {
      case Verb::kFind:
        return changes_.Find(who.name, deadline);
      case Verb::kAdd:
        return changes_.Add(who, deadline);
      case Verb::kRemove:
        return changes_.Remove(who.id, deadline);
      case Verb::kReplace:
        return changes_.Replace(who, deadline);
      case Verb::kPromote:
        return changes_.Promote(who.id, deadline);
      case Verb::kUpdate:
        return changes_.Update(who, deadline);
      default:
        return InStore(request, deadline);
    }
  }

  Outcome InStore(Request request, env::Time deadline) {
    const bool leads = request.verb == Verb::kLead, seals = request.verb == Verb::kSeal;
    if (!leads && !seals && request.verb != Verb::kDisarm)
      co_return Invalid("this member is too old for that");
    const Result<const membership::Cluster*> fresh = co_await changes_.CatchUp(deadline);
    if (!fresh.ok()) co_return fresh.status();
    const placement::StoreRecord* const record = host_.stores().Find(request.store);
    if (record == nullptr && request.store != placement::kDefaultStore) {
      co_return Status(StatusCode::kNotFound,
                       "there is no store " + Quoted(request.store) + "; see `cairn store ls`");
    }
    if (seals && (record == nullptr || record->kind != placement::kEtcdKind))
      co_return Invalid(Quoted(request.store) + " is not a plain named store");
    if (!leads && record != nullptr && record->kind == placement::kShardedKind)
      co_return Status(StatusCode::kUnimplemented,
                       "a sharded store is disarmed through its own API");
    const GroupId group = record != nullptr ? record->group : kFirstGroup;
    const NodeId next = NextFor(group, record);
    if (next == kNobody || (next != host_.self() && request.hops >= kMostHops)) {
      co_return Status(StatusCode::kUnavailable,
                       "the store has no leader; see `cairn store status`");
    }
    const auto next_command = seals ? NextToSeal : NextToDisarm;
    Outcome work = next != host_.self() ? PassOn(next, request, deadline)
                   : leads              ? HandOver(group, request.member.id, deadline)
                                        : ProposeUntilDone(group, next_command, deadline);
    co_return co_await work;
  }

  // The group's leader, or else a member that may know it.
  NodeId NextFor(GroupId group, const placement::StoreRecord* record) {
    const member::CopyStatus own = host_.StatusOf(group);
    if (own.stage == member::CopyStatus::Stage::kOpen) return own.leader;
    if (record == nullptr) return kNobody;
    const auto holder = std::ranges::find_if(
        record->holders, [this](NodeId id) { return id != host_.self() && changes_.Reaches(id); });
    return holder != record->holders.end() ? *holder : kNobody;
  }

  Outcome PassOn(NodeId to, Request request, env::Time deadline) {
    request.hops += 1;
    const auto passing = operations::CallAsRoot(host_.executor(), router_, to, kChangeCall,
                                                codec::Encode(request), deadline);
    const Result<std::string> bytes = co_await passing;
    if (!bytes.ok()) co_return bytes.status();
    const auto answer = codec::Parse<Answer>(*bytes);
    if (answer) co_return *answer;
    co_return Status(StatusCode::kUnavailable,
                     "the store's leader has not done it; see `cairn store status`");
  }

  Outcome HandOver(GroupId group, NodeId to, env::Time deadline) {
    if (to == host_.self()) co_return Answer();
    const auto transfer = [to](member::StoreCopy& copy,
                               const member::StoreHandle::Done<Answer>& back) {
      const raft::ConfState conf = copy.replica().status().conf;
      if (std::ranges::count(conf.voters, to) == 0 || std::ranges::count(conf.witnesses, to) > 0) {
        return back(
            Status(StatusCode::kFailedPrecondition,
                   "that member has no voting replica of the store; see `cairn store status`"));
      }
      copy.replica().TransferLeadership(to, [back](const Status& moved) {
        if (moved.ok()) return back(Answer{.changed = true});
        back(Status(StatusCode::kUnavailable, moved.message()));
      });
    };
    env::Future<Result<Answer>> done;
    member::StoreHandle(host_, group).Post<Answer>(deadline, transfer, done.Setter());
    co_return co_await done;
  }

  // `next_command` sees the newest state, and returns an empty one when there is no more to do.
  Outcome ProposeUntilDone(GroupId group, Result<std::string> (*next_command)(member::StoreCopy&),
                           env::Time deadline) {
    const member::StoreHandle store(host_, group);
    for (Answer answer;; answer.changed = true) {
      env::Future<Result<std::string>> read, proposed;
      store.Read(deadline, next_command, read.Setter());
      const Result<std::string> command = co_await read;
      if (!command.ok()) co_return command.status();
      if (command->empty()) co_return answer;
      store.Propose(*command, deadline, proposed.Setter());
      const Result<std::string> applied = co_await proposed;
      if (!applied.ok()) co_return applied.status();
    }
  }

  static Result<std::string> NextToDisarm(member::StoreCopy& copy) {
    const std::vector<alarm::Alarm> alarms = apply::AlarmsToDisarm(copy.alarms());
    return alarms.empty() ? std::string() : alarm::DisarmCommand(alarms.front());
  }

  // A store without keys changes only by a put, and NOSPACE refuses each that follows it in the log.
  // So a state with that alarm has every write that the store will acknowledge.
  static Result<std::string> NextToSeal(member::StoreCopy& copy) {
    const alarm::Alarm seal{alarm::Type::kNoSpace, etcd::restore::kFreezer};
    const bool sealed = copy.alarms().IsRaised(seal);
    if (copy.store().revision() <= 1) return sealed ? std::string() : alarm::RaiseCommand(seal);
    if (sealed) return alarm::DisarmCommand(seal);
    return Status(StatusCode::kFailedPrecondition,
                  "a client has just written to the store " + copy.name() +
                      ", which keeps that write; stop the client, and name a new store");
  }

  // Meanwhile the others use the address that this member announces when it dials them.
  env::Routine<> PublishAddress(std::vector<std::string> urls) {
    const Who self{.id = host_.self(), .peer_urls = std::move(urls)};
    env::LogLimit warnings;
    while (true) {
      co_await env::Sleep(host_.executor(), kBetweenAddressAttempts);
      const env::Time deadline =
          host_.executor().Now() + 5 * host_.options().replica.election_timeout;
      const Result<Answer> updated = co_await changes_.Update(self, deadline);
      if (updated.ok() && updated->changed)
        log::Info("published this member's new address",
                  {{"peer-urls", Join(self.peer_urls, ",")}});
      if (updated.ok()) co_return;
      if (updated.status().code() == StatusCode::kFailedPrecondition &&
          warnings.Allow(host_.executor().Now()))
        log::Warn("cannot publish this member's new address", {{"error", updated.status()}});
    }
  }

  member::Host& host_;
  router::StoreRouter& router_;
  MemberChanges changes_;
  std::optional<Applicants> applicants_;
  size_t open_calls_ = 0;
  env::RoutineSet<uint64_t> routines_;
};

}  // namespace

std::unique_ptr<frontend::Running> ServeMembers(env::Env peers, member::Host& host,
                                                router::EtcdFrontEnd& front_end,
                                                frontend::CallTable& calls,
                                                const config::Config& config) {
  return std::make_unique<MembersService>(peers, host, front_end.router(), calls, config);
}

}  // namespace cairn::members
