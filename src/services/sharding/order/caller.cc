#include "src/services/sharding/order/caller.h"

#include <algorithm>
#include <utility>

#include "src/base/fixed_words.h"
#include "src/base/slots.h"
#include "src/cluster/member/host_view.h"
#include "src/replication/replica/errors.h"
#include "src/services/sharding/order/link_labels.h"

namespace cairn::sharding {
namespace {

constexpr int kSlotBits = 18;
constexpr uint64_t kMostCalls = uint64_t{1} << kSlotBits;
constexpr size_t kMostCallBytes = 256 << 20;
// The pause before a round of questions doubles from 1 ms, up to this many times.
constexpr int kMostDoublings = 5;
// A search that begins sooner after the last round goes on with its pause.
constexpr env::Duration kSearchRemembered = env::milliseconds(100);
constexpr env::Duration kBetweenSweeps = env::milliseconds(50);

constexpr size_t IndexOf(Place place) { return static_cast<size_t>(place); }

uint64_t TimeoutMs(env::Time deadline, env::Time now) {
  if (deadline == env::Time::Never()) return 0;
  return static_cast<uint64_t>(
      std::clamp<int64_t>((deadline - now) / env::milliseconds(1), 1, UINT32_MAX));
}

}  // namespace

Status GroupGone() {
  return {StatusCode::kUnavailable, Reason::kShardGone, FixedWords(Reason::kShardGone)};
}

bool IsGroupGone(const Status& status) {
  return status.reason() == Reason::kShardGone && !status.outcome_unknown();
}

class Caller::Outgoing final : public CallLink {
 public:
  Outgoing(Caller& caller, NodeId to, uint64_t id, SendFrame send)
      : CallLink(caller.executor_, to, id, std::move(send)), caller_(caller) {}

  void Add(Pending& call) {
    if (backlog() == 0) unsent_ = 0;
    ++unsent_;
    ++open_;
    call.link = this;
    call.position = written();
    const Target& target = call.target;
    Write(call.stream ? record::kOpen : record::kCall, call.id,
          relay::Head()
              .Varint(target.group.value)
              .Varint(target.kind)
              .Varint(target.place == Place::kLeader ? 1 : 0)
              .Varint(TimeoutMs(call.deadline, caller_.executor_.Now()))
              .view(),
          call.request.view());
  }
  void Remove() { --open_; }

 private:
  void OnRecord(relay::Record kind, uint64_t call, WireReader& body) override {
    if (kind == record::kHere) return caller_.OnHere(peer(), GroupId(call), body);
    if (kind >= record::kAnswer) return caller_.OnAnswer(*this, kind, call, body);
    OnStreamRecord(kind, call, body);
  }
  void OnBroken() override {
    if (open_ > 0) caller_.OnBroken(*this);
    EndStreams();
  }
  bool HasCalls() const override { return open_ > 0 || has_streams(); }
  bool HasCallsToLose() const override { return open_ > unsent_ || has_streams(); }

  Caller& caller_;
  size_t open_ = 0;
  size_t unsent_ = 0;  // calls in the backlog, at most
};

Caller::Caller(env::Executor& executor, member::HostView& host, relay::Links& links,
               const LinkLabels& labels, Sums& sums)
    : executor_(executor),
      lane_(executor.lane()),
      host_(host),
      links_(links),
      labels_(labels),
      open_calls_(&sums.calls[lane_], kMostCalls),
      bytes_(&sums.bytes[lane_], kMostCallBytes) {}

std::unique_ptr<relay::Link> Caller::MakeLink(NodeId to, uint64_t id, relay::Link::SendFrame send) {
  return std::make_unique<Outgoing>(*this, to, id, std::move(send));
}

// ---- Calls

void Caller::Call(const Target& target, std::string_view request, env::Time deadline,
                  Calls::Done done, StreamEnd* stream) {
  if (open_calls_.all() >= kMostCalls || bytes_.all() > kMostCallBytes) {
    return executor_.Post(
        lifetime_.Guard([done = std::move(done)]() mutable { done(replica::TooManyRequests()); }));
  }
  const uint32_t slot = TakeSlot(calls_, free_);
  Pending& call = calls_[slot];
  call.id |= slot;
  call.target = target;
  call.open = true;
  call.request = arena_.Copy(request);
  call.deadline = deadline;
  call.done = std::move(done);
  if (stream != nullptr) call.stream = stream->handle();
  open_calls_.Add(1);
  bytes_.Add(request.size());
  const env::Time now = executor_.Now();
  const env::Time next_sweep = std::clamp(deadline, now + kBetweenSweeps, now + relay::Link::kTick);
  if (next_sweep < sweep_at_) SweepAt(next_sweep);
  Dispatch(call);
}

Caller::Pending* Caller::Find(uint64_t id) {
  const uint64_t slot = id % kMostCalls;
  return slot < calls_.size() && calls_[slot].id == id && calls_[slot].open ? &calls_[slot]
                                                                            : nullptr;
}

void Caller::Dispatch(Pending& call) {
  const auto [entry, is_new] = routes_.try_emplace(call.target.group, executor_);
  Route& route = entry->second;
  // In a search, another member might answer before the own copy's loop. Without a copy, it declines.
  if (is_new) route.at[IndexOf(Place::kCopy)] = host_.self();
  NodeId& member = route.at[IndexOf(call.target.place)];
  if (member != kNobody) {
    Outgoing& link = LinkTo(member, call.target.group);
    if (!link.stalled()) return link.Add(call);
    member = kNobody;
  }
  route.parked.push_back(call.id);
  SearchSoon(call.target.group, route);
}

void Caller::Withdraw(Pending& call) {
  if (call.link != nullptr) std::exchange(call.link, nullptr)->Remove();
  call.id += kMostCalls;
}

void Caller::Redirect(Pending& call) {
  // The route is gone if the map has removed the group while the call was on its way.
  if (const auto route = routes_.find(call.target.group); route != routes_.end()) {
    NodeId& member = route->second.at[IndexOf(call.target.place)];
    if (member == call.link->peer()) member = kNobody;
  }
  Withdraw(call);
  Dispatch(call);
}

void Caller::Settle(Pending& call, Result<std::string_view> answer) {
  Withdraw(call);
  open_calls_.Subtract(1);
  bytes_.Subtract(call.request.size());
  call.open = false;
  call.request = {};
  call.stream = nullptr;
  free_.push_back(static_cast<uint32_t>(call.id % kMostCalls));
  Calls::Done done = std::move(call.done);  // it may make calls, which move the slots
  done(std::move(answer));
}

void Caller::OnAnswer(Outgoing& link, relay::Record kind, uint64_t id, WireReader& body) {
  Pending* call = Find(id);
  if (call != nullptr && call->link != &link) call = nullptr;
  if (kind == record::kAccepted) {
    StreamEnd* const stream = call != nullptr && call->stream ? *call->stream : nullptr;
    if (stream != nullptr) {
      stream->Attach(link, id);
    } else {
      link.WriteStatus(record::kFinish, id, {StatusCode::kCancelled, "the caller has left"});
    }
  }
  if (call == nullptr) return;
  if (kind == record::kAnswer || kind == record::kAccepted) return Settle(*call, body.rest());
  if (kind == record::kDeclined) return Redirect(*call);
  if (kind != record::kFailed) return;
  const Status why = ReadStatus(body);
  if (why.outcome_unknown() && call->target.repeatable) return Redirect(*call);
  Settle(*call, why.ok() ? AnswerLost() : why);
}

void Caller::OnBroken(const Outgoing& link) {
  // By index, because callbacks add slots.
  for (size_t slot = 0; slot < calls_.size(); ++slot) {
    Pending& call = calls_[slot];
    if (call.link != &link) continue;
    const bool sent = link.sent() > call.position;
    sent && !call.target.repeatable ? Settle(call, AnswerLost()) : Redirect(call);
  }
}

// ---- Places

Caller::Outgoing& Caller::LinkTo(NodeId member, GroupId group) {
  return static_cast<Outgoing&>(links_.To(member, labels_.For(lane_, member, group)));
}

// Calls stay with their copy, which may hold something for them. But this member may have a copy now,
// and that is preferred.
void Caller::OnStoresChanged() {
  for (auto& [group, route] : routes_) {
    if (host_.StatusOf(group).serves) {
      route.at[IndexOf(Place::kCopy)] = host_.self();
      Unpark(route);
    }
    if (host_.stores().Find(group) == nullptr) SearchSoon(group, route);
  }
}

void Caller::SearchSoon(GroupId group, Route& route) {
  if (route.timer.waiting()) return;
  if (executor_.Now() - route.asked > kSearchRemembered) route.rounds = 0;
  const env::Duration pause = env::milliseconds(1 << route.rounds);
  route.timer.After(pause, [this, group] { Search(group); });
}

void Caller::Search(GroupId group) {
  Route& route = routes_.at(group);
  std::erase_if(route.parked, [this](uint64_t id) { return Find(id) == nullptr; });
  const placement::StoreRecord* const record = host_.stores().Find(group);
  if (record == nullptr && group <= host_.stores().last_group()) {
    const std::vector<uint64_t> parked = std::move(route.parked);
    routes_.erase(group);
    for (const uint64_t id : parked) Settle(*Find(id), GroupGone());
    return;
  }
  if (route.parked.empty()) return;
  route.asked = executor_.Now();
  route.rounds = std::min(route.rounds + 1, kMostDoublings);
  SearchSoon(group, route);
  if (record == nullptr) return;  // the map of this member is behind
  for (const NodeId holder : record->holders)
    LinkTo(holder, group).Write(record::kWhere, group.value);
}

void Caller::OnHere(NodeId member, GroupId group, WireReader& body) {
  const auto found = routes_.find(group);
  if (found == routes_.end()) return;
  Route& route = found->second;
  const Term term(body.Varint());
  const bool serves = body.Varint() != 0, leads = term != Term();
  auto& [leader, copy, follower] = route.at;
  const auto before = route.at;
  if (leads && (leader == kNobody || term > route.term)) {
    leader = member;
    route.term = term;
  }
  if (serves && (copy == kNobody || member == host_.self())) copy = member;
  if (serves && follower == kNobody && (!leads || route.rounds == kMostDoublings))
    follower = member;
  if (route.at != before) Unpark(route);
}

void Caller::Unpark(Route& route) {
  for (const uint64_t id : std::exchange(route.parked, {})) {
    if (Pending* const call = Find(id)) Dispatch(*call);
  }
}

// ---- Deadlines and silent members

void Caller::SweepAt(env::Time time) {
  sweep_at_ = time;
  sweep_timer_.At(time, [this] { Sweep(); });
}

void Caller::Sweep() {
  const env::Time now = executor_.Now();
  env::Time next = now + relay::Link::kTick;
  sweep_at_ = env::Time::Never();
  // By index, because callbacks add slots.
  for (size_t slot = 0; slot < calls_.size(); ++slot) {
    Pending& call = calls_[slot];
    if (!call.open) continue;
    if (call.deadline <= now) {
      const bool seen = call.link != nullptr && !call.target.repeatable;
      Settle(call, seen ? Status::OutcomeUnknown(replica::TimedOut()) : replica::TimedOut());
      continue;
    }
    next = std::min(next, call.deadline);
    if (call.target.repeatable && call.link != nullptr && call.link->stalled()) Redirect(call);
  }
  if (calls_.size() > free_.size())
    SweepAt(std::min(sweep_at_, std::max(next, now + kBetweenSweeps)));
}

}  // namespace cairn::sharding
