#include "src/objects/client/store_proxy.h"

#include <algorithm>
#include <iterator>

#include "src/cluster/apply/common_commands.h"
#include "src/cluster/apply/fence.h"
#include "src/cluster/membership/majority_clock.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/deferred_work.h"
#include "src/objects/catalog/events.h"
#include "src/objects/catalog/lifecycle.h"
#include "src/objects/catalog/reads.h"
#include "src/objects/catalog/temporary_keys.h"
#include "src/objects/ledger/expiry.h"
#include "src/objects/ledger/following.h"
#include "src/replication/replica/replica.h"
#include "src/store/alarm/alarms.h"

namespace cairn::objects {
namespace {

constexpr int kReadsInTurn = 256;
// A read needs up to four records. After as many fetches, it waits for the disk on the loop.
constexpr int kMaxFetches = 4;
constexpr env::Duration kTickWhileDown = env::milliseconds(100);

Status NotServed() {
  return {StatusCode::kUnavailable, Reason::kOther,
          "the store of the objects is not available on this member"};
}

Status ClocksInDoubt() {
  return {StatusCode::kUnavailable, Reason::kOther,
          "no majority of the members agrees on the time; synchronise their clocks"};
}

bool IsRead(const StoreCall& call) {
  return std::holds_alternative<StoreCall::Read>(call.request) ||
         std::holds_alternative<Client::StoreReadFunction>(call.request);
}

// Nobody knows then which member is right. A client that mirrors a wrong list deletes its own files.
bool StatesDiffer(const mvcc::Store& store) {
  return alarm::Alarms(store).IsRaised(alarm::Type::kCorrupt);
}

Status NoRoomOnDisks() {
  return {StatusCode::kResourceExhausted, Reason::kNoSpace,
          "the members' disks are nearly full; see docs/operating/capacity.md"};
}

using EmptiedWrites = std::vector<std::pair<int, catalogpb::Outcome>>;  // by position

// The store refuses an empty write. Its caller then gets `outcome`.
void EmptyWrites(std::string& command, bool (*chosen)(const catalogpb::Write&),
                 catalogpb::Outcome outcome, EmptiedWrites* emptied) {
  catalogpb::Batch batch;
  if (!IsBatch(command) || !batch.ParseFromString(command.substr(1))) return;
  for (int i = 0; i < batch.writes_size(); ++i) {
    if (!chosen(batch.writes(i))) continue;
    batch.mutable_writes(i)->Clear();
    emptied->emplace_back(i, outcome);
  }
  if (!emptied->empty()) command = EncodeBatch(batch);
}

void AnswerEmptied(const EmptiedWrites& emptied, std::string& answer) {
  catalogpb::BatchReply batch;
  if (!batch.ParseFromString(answer)) return;
  for (const auto& [i, outcome] : emptied) {
    if (i < batch.replies_size()) batch.mutable_replies(i)->set_outcome(outcome);
  }
  answer = batch.SerializeAsString();
}

}  // namespace

Status CheckServesObjects(const mvcc::Store& files) {
  if (!files.System(follow::kRecord)) return OkStatus();
  return {StatusCode::kFailedPrecondition, Reason::kOther,
          "this cluster serves no objects, because it is a standby; see `cairn status`"};
}

StoreProxy::StoreProxy(env::Executor& executor, const ClientOptions& options, Return give_back)
    : executor_(executor),
      options_(options),
      give_back_(std::move(give_back)),
      work_(executor, [this] { Work(); }),
      return_(executor, [this] {
        told_serves_ = Serves();
        give_back_(std::exchange(ended_, {}), told_serves_);
      }) {
  timer_.After(kTickWhileDown, [this] { Tick(); });
}

// ---- The group

void StoreProxy::Attach(replica::Replica& replica, mvcc::Store& store, mvcc::SortedFiles* files,
                        const membership::MajorityClock& clock) {
  CHECK(group_ == nullptr, "one group at a time");
  group_ = std::make_unique<Group>(replica, store, files, clock);
}

void StoreProxy::Follow(const auth::Directory& directory, ClusterId cluster) {
  group_->directory = &directory;
  group_->cluster = cluster;
}

void StoreProxy::SetServes(bool serves) {
  if (group_ == nullptr || group_->serves == serves) return;
  group_->serves = serves;
  return_.Request();
  if (!serves) return;
  StoreCalls calls(std::make_move_iterator(waiting_.begin()),
                   std::make_move_iterator(waiting_.end()));
  waiting_.clear();
  Start(std::move(calls));
}

void StoreProxy::Detach() {
  const std::unique_ptr<Group> group = std::move(group_);
  if (group == nullptr) return;
  for (auto& [ticket, calls] : group->parked) {
    for (Call& call : calls) {
      const bool proposed = std::holds_alternative<StoreCall::Command>(call->request);
      End(std::move(call), proposed ? Status::OutcomeUnknown(NotServed()) : NotServed());
    }
  }
  for (Call& call : group->fresh) End(std::move(call), NotServed());
  for (Call& call : group->waiting_lists) End(std::move(call), NotServed());
  for (const auto& list : group->lists) End(std::move(list->call), NotServed());
  return_.Request();
}

bool StoreProxy::Serves() const {
  return group_ != nullptr && group_->serves && group_->replica.leader() != kNobody &&
         !StatesDiffer(group_->store);
}

void StoreProxy::Tick() {
  while (!waiting_.empty() && waiting_.front()->deadline <= executor_.Now()) {
    End(std::move(waiting_.front()), NotServed());
    waiting_.pop_front();
  }
  if (Serves() != told_serves_) return_.Request();
  Sweep();
  const env::Duration pause = Serves() ? options_.sweep_interval : kTickWhileDown;
  timer_.After(pause, [this] { Tick(); });
}

// Every member does this, since the leader need not have a Client. A Sweep too many does nothing.
void StoreProxy::Sweep() {
  if (!options_.sweeps || !Serves() || group_->sweeping) return;
  const std::optional<int64_t> reached = group_->clock.ReachedMs();
  const int64_t now =
      reached ? *reached : TimeThatForgetsNothing(group_->store).value_or(group_->clock.NowMs());
  if (!HasDeferredWork(group_->store, now) || apply::IsFenced(group_->store)) return;
  group_->sweeping = true;
  group_->replica.Propose(EncodeSweep(now), executor_.Now() + options_.timeout,
                          group_->lifetime.Guard([this](const Result<std::string>& reply) {
                            group_->sweeping = false;
                            if (reply.ok()) Sweep();
                          }));
}

// ---- Calls

void StoreProxy::Take(StoreCalls calls) {
  for (const Call& call : calls) call->deadline = executor_.Now() + options_.timeout;
  if (group_ != nullptr && group_->serves) return Start(std::move(calls));
  for (Call& call : calls) waiting_.push_back(std::move(call));
}

void StoreProxy::Start(StoreCalls calls) {
  for (Call& call : calls) {
    if (!IsRead(*call)) Send(std::move(call));
  }
  std::erase(calls, nullptr);
  if (calls.empty()) return;
  const env::Time deadline = calls.back()->deadline;
  const uint64_t ticket = Park(std::move(calls));
  group_->replica.ReadIndex(deadline, group_->lifetime.Guard([this, ticket](Status status) {
    if (status.ok() && StatesDiffer(group_->store)) status = apply::CorruptCluster();
    const Status served = status.ok() ? CheckServesObjects(group_->store) : status;
    for (Call& call : Unpark(ticket)) {
      // The data nodes of a standby need their roster and their permits.
      const Status& own = std::holds_alternative<StoreCall::Read>(call->request) ? served : status;
      if (own.ok()) {
        group_->fresh.push_back(std::move(call));
      } else {
        End(std::move(call), own);
      }
    }
    work_.Request();
  }));
}

// It replaces the writer's time, because that may be a worker with any clock.
Status StoreProxy::Stamp(std::string& command) const {
  if (!IsBatch(command)) return OkStatus();
  const std::optional<int64_t> reached = group_->clock.ReachedMs();
  if (!reached && HasExpiry(command)) return ClocksInDoubt();
  SetBatchTime(group_->clock.NowMs(), reached.value_or(0), &command);
  return OkStatus();
}

void StoreProxy::Send(Call call) {
  EmptiedWrites emptied;
  if (auto* unstamped = std::get_if<StoreCall::Command>(&call->request)) {
    if (group_->replica.DisksAreFull()) [[unlikely]] {
      if (unstamped->adds_data) return End(std::move(call), NoRoomOnDisks());
      EmptyWrites(unstamped->bytes, AddsData, catalogpb::NO_SPACE, &emptied);
    }
    if (IsBatch(unstamped->bytes)) SetStrictRights(&unstamped->bytes);
    if (Status s = Stamp(unstamped->bytes); !s.ok()) return End(std::move(call), s);
  }
  const StoreCall& sent = *call;
  auto done = group_->lifetime.Guard([this, ticket = Park(std::move(call)),
                                      emptied = std::move(emptied)](Result<std::string> answer) {
    if (!emptied.empty() && answer.ok()) AnswerEmptied(emptied, *answer);
    End(std::move(Unpark(ticket).front()), std::move(answer));
  });
  if (const auto* command = std::get_if<StoreCall::Command>(&sent.request)) {
    group_->replica.Propose(command->bytes, sent.deadline, std::move(done));
  } else {
    group_->replica.AskLeader(std::get<StoreCall::Query>(sent.request).bytes, sent.deadline,
                              std::move(done));
  }
}

uint64_t StoreProxy::Park(StoreCalls calls) {
  group_->parked.emplace(++tickets_, std::move(calls));
  return tickets_;
}

uint64_t StoreProxy::Park(Call call) {
  StoreCalls calls;
  calls.push_back(std::move(call));
  return Park(std::move(calls));
}

StoreCalls StoreProxy::Unpark(uint64_t ticket) {
  return std::move(group_->parked.extract(ticket).mapped());
}

void StoreProxy::End(Call call, Result<std::string> answer) {
  call->answer = std::move(answer);
  ended_.push_back(std::move(call));
  return_.Request();
}

// ---- Reads

// A turn's share of the reads. The loop also runs Raft, and other stores.
void StoreProxy::Work() {
  if (group_ == nullptr || work_posted_) return;
  Group& group = *group_;
  for (int i = 0; i < kReadsInTurn && !group.fresh.empty(); ++i) {
    Call call = std::move(group.fresh.front());
    group.fresh.pop_front();
    const auto* read = std::get_if<StoreCall::Read>(&call->request);
    if (read != nullptr && IsList(read->read)) {
      group.waiting_lists.push_back(std::move(call));
    } else {
      Answer(std::move(call));
    }
  }
  StepList();
  while (!group.waiting_lists.empty() && group.lists.size() < options_.max_listings) {
    Call call = std::move(group.waiting_lists.front());
    group.waiting_lists.pop_front();
    if (call->deadline <= executor_.Now()) {
      End(std::move(call), Status(StatusCode::kResourceExhausted, "too many lists are open"));
    } else {
      Answer(std::move(call));
    }
  }
  work_posted_ = !group.fresh.empty() ||
                 std::ranges::any_of(group.lists, [](const auto& l) { return !l->reading_ahead; });
  if (!work_posted_) return;
  executor_.Post(lifetime_.Guard([this] {
    work_posted_ = false;
    work_.Request();
  }));
}

void StoreProxy::Answer(Call call) {
  if (auto* reader = std::get_if<Client::StoreReadFunction>(&call->request)) {
    Result<std::string> seen = (*reader)(group_->store);
    return End(std::move(call), std::move(seen));
  }
  auto& [read, reply] = std::get<StoreCall::Read>(call->request);
  const catalogpb::Caller& caller =
      read.has_check() ? read.check().write().caller() : read.caller();
  const bool temporary = read.has_assume_role() || !caller.session_token().empty();
  if (read.has_assume_role() && !call->has_end) return AssumeRole(std::move(call));
  if (read.has_find_expired()) {
    if (group_->cluster && !MayDeleteByAge(group_->store, *group_->cluster)) {
      reply.set_outcome(catalogpb::CHANGED);  // as when no pass is due
      return End(std::move(call), std::string());
    }
    const std::optional<int64_t> reached = group_->clock.ReachedMs();
    if (!reached) return End(std::move(call), ClocksInDoubt());
    read.mutable_find_expired()->set_time(*reached);
    read.mutable_find_expired()->set_foresees(true);
  }
  Result<Unfinished> rest = BeginRead(group_->store, read, call->fetches >= kMaxFetches, &reply,
                                      group_->directory, temporary ? group_->clock.NowMs() : 0);
  if (!rest.ok()) return End(std::move(call), rest.status());
  if (rest->listing != nullptr) return BeginList(std::move(call), std::move(rest->listing));
  if (rest->cold_key.empty()) return End(std::move(call), std::string());

  StoreCall& cold = *call;
  ++cold.fetches;
  auto again = [this, ticket = Park(std::move(call))] {
    group_->fresh.push_back(std::move(Unpark(ticket).front()));
    work_.Request();
  };
  if (!group_->store.Fetch(rest->cold_key, group_->lifetime.Guard(again))) {
    cold.fetches = kMaxFetches;
    again();
  }
}

// A key's life counts from a time that errs early, and ends by one that errs late. So a minority
// of wrong clocks cannot lengthen it.
void StoreProxy::AssumeRole(Call call) {
  catalogpb::AssumeRole& asked =
      *std::get<StoreCall::Read>(call->request).read.mutable_assume_role();
  const uint32_t seconds = std::min(asked.seconds(), kMaxSessionSeconds);
  call->has_end = true;
  if (asked.web_token().empty()) {
    const std::optional<int64_t> reached = group_->clock.ReachedMs();
    if (!reached) return End(std::move(call), ClocksInDoubt());
    asked.set_until(*reached + int64_t{seconds} * 1000);
    return Answer(std::move(call));
  }
  if (!sign_on_) return End(std::move(call), NotServed());
  const uint64_t ticket = Park(std::move(call));
  sign_on_(asked.web_token(), seconds,
           group_->lifetime.Guard([this, ticket](const Result<WebIdentity>& who) {
             OnSignedOn(std::move(Unpark(ticket).front()), who);
           }));
}

void StoreProxy::OnSignedOn(Call call, const Result<WebIdentity>& who) {
  auto& [read, reply] = std::get<StoreCall::Read>(call->request);
  if (!who.ok()) {
    reply.set_outcome(catalogpb::ACCESS_DENIED);
    reply.set_sign_on_code(static_cast<uint32_t>(who.status().code()));
    reply.set_sign_on_error(who.status().message());
    return End(std::move(call), std::string());
  }
  read.mutable_caller()->set_is_operator(true);
  read.mutable_assume_role()->set_user(who->user);
  read.mutable_assume_role()->set_until(who->until);
  // The user is newer than the call's ReadIndex, so it needs another.
  StoreCalls again;
  again.push_back(std::move(call));
  Take(std::move(again));
}

void StoreProxy::BeginList(Call call, std::unique_ptr<Listing> listing) {
  Group& group = *group_;
  OpenList& list = *group.lists.emplace_back(std::make_unique<OpenList>());
  list.call = std::move(call);
  list.listing = std::move(listing);
  if (group.files == nullptr) return;
  if (!group.worker) group.worker = executor_.NewWorker("list-ahead", env::Priority::kOrdinary);
  list.reading_ahead = true;
  group.worker->Run([files = group.files, plan = list.listing->plan()] { ReadAhead(*files, plan); },
                    [this, &list] {
                      list.reading_ahead = false;
                      work_.Request();
                    });
}

// The lists take turns.
void StoreProxy::StepList() {
  auto& lists = group_->lists;
  const auto next = std::ranges::find_if(lists, [](const auto& l) { return !l->reading_ahead; });
  if (next == lists.end()) return;
  std::unique_ptr<OpenList> list = std::move(*next);
  lists.erase(next);
  const Result<bool> more = list->listing->Step();
  if (!more.ok()) return End(std::move(list->call), more.status());
  if (!*more) return End(std::move(list->call), std::string());
  lists.push_back(std::move(list));
}

}  // namespace cairn::objects
