#include "src/services/sharding/gateway/watch_call.h"

#include <algorithm>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "proto/etcd/rpc.pb.h"
#include "src/env/timer.h"
#include "src/services/etcd/api/calls/message.h"
#include "src/services/etcd/api/watch/watch_responses.h"
#include "src/services/frontend/call_audit.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/sharding/gateway/job.h"
#include "src/services/sharding/gateway/merged_watch.h"
#include "src/services/sharding/gateway/protocol.h"
#include "src/store/mvcc/watch/watch_index.h"

namespace cairn::sharding {
namespace {

// The memory for a watch here and at its shards, in addition to its keys.
constexpr size_t kMergedWatchBytes = 1024;
// The watches of a stream without room end their inner watches, if this much waits here.
constexpr size_t kMostWaitingEvents = 4 << 20;
// For requests that wait for earlier ones, and for answers to requests that the client does not read.
constexpr size_t kMostOpenRequests = 65536;

class WatchCall final : public StreamJob {
 public:
  WatchCall(Context& context, const http::CallInfo& info, http::StreamCall call)
      : StreamJob(context, info, call),
        wants_leader_(etcd::RequiresLeader(info)),
        responses_([header = context.header] { return header; }),
        share_(context.budgets.answers),
        turn_(context.executor, [this] { Proceed(); }) {}

  // Goes on with the watches of a plain store that has become this one. The client hears nothing.
  void Resume(WireReader state) {
    next_id_ = static_cast<int64_t>(state.Varint());
    const bool progress = state.U8() != 0;
    for (WireReader watches(state.String()); !watches.done() && !over();) {
      etcdserverpb::WatchCreateRequest request;
      if (!etcd::Parse(watches.String(), &request) || request.start_revision() <= 0)
        return End(etcd::MalformedRequest());
      Create(request);
      requests_.back().resumed = true;
    }
    if (progress) requests_.emplace_back();
    turn_.Request();
  }

  void OnRequest(std::string_view message) override {
    etcdserverpb::WatchRequest request;
    if (!etcd::Parse(message, &request)) return End(etcd::MalformedRequest());
    if (requests_.size() + unsent_.size() > kMostOpenRequests)
      return End(etcd::EtcdError(Reason::kTooManyRequests));
    if (request.has_create_request()) {
      Create(request.create_request());
    } else if (request.has_cancel_request()) {
      requests_.push_back({.cancel = request.cancel_request().watch_id()});
    } else if (request.has_progress_request()) {
      if (requests_.size() < 2 || !requests_.back().progress()) requests_.emplace_back();
    }
    turn_.Request();
  }
  void OnDrained() override { turn_.Request(); }

 private:
  struct Watch {
    Watch(std::atomic<size_t>& all_bytes, size_t own_bytes) : all(all_bytes), bytes(own_bytes) {
      all += bytes;
    }
    Watch(const Watch&) = delete;
    Watch& operator=(const Watch&) = delete;
    ~Watch() {
      all -= bytes;
      if (merged != nullptr) merged->Park();
    }

    std::atomic<size_t>& all;
    const size_t bytes;
    int64_t id = 0;
    bool announced = false, fragments = false, notifies = false;
    bool quiet = true;      // it has had no event since the last time for notifications
    int64_t notify_at = 0;  // not 0: it gets a progress report when it has come this far
    std::string refusal;
    std::shared_ptr<MergedWatch> merged;
  };
  // They are answered in the order of their arrival.
  struct Request {
    std::shared_ptr<Watch> create = {};
    std::optional<int64_t> cancel = {};
    bool resumed = false;  // the client knows this watch already
    bool progress() const { return create == nullptr && !cancel; }
  };

  // ---- Requests

  void Create(const etcdserverpb::WatchCreateRequest& request) {
    // An empty key is the least key.
    MergedWatch::Spec spec{request.key().empty() ? std::string(1, '\0') : request.key(),
                           request.range_end(), request.start_revision()};
    std::atomic<size_t>& all_bytes = context().budgets.watch_bytes;
    const auto watch = std::make_shared<Watch>(
        all_bytes, kMergedWatchBytes + 2 * (spec.key.size() + spec.range_end.size()));
    requests_.push_back({.create = watch});
    watch->id = request.watch_id();
    watch->fragments = request.fragment();
    watch->notifies = request.progress_notify();
    if (mvcc::WatchIndex::IsEmpty({spec.key, spec.range_end}))
      watch->refusal = etcd::EtcdError(Reason::kEmptyRange).message();
    if (all_bytes > context().limits.watch_bytes) watch->refusal = etcd::kTooManyWatches;
    if (spec.start < 0) watch->refusal = etcd::EtcdError(Reason::kCompacted).message();
    if (!watch->refusal.empty()) return;
    if (request.prev_kv()) spec.flags |= kWatchPrevKv;
    for (const int filter : request.filters()) {
      if (filter == etcdserverpb::WatchCreateRequest::NOPUT) spec.flags |= kWatchNoPut;
      if (filter == etcdserverpb::WatchCreateRequest::NODELETE) spec.flags |= kWatchNoDelete;
    }
    watch->merged = std::make_shared<MergedWatch>(
        context(), std::move(spec), share_, Guard([this, own = watch.get()] { OnNews(*own); }));
    // Its request stays in the queue until then.
    Identify([this, own = watch.get()](const Result<Identity>& identity) {
      if (identity.ok()) return own->merged->Open(identity->caller);
      if (MayPass(identity.status())) return End(identity.status());
      frontend::AuditStep(call().ref(), {}, own->merged->key(), identity.status());
      own->refusal = etcd::CancelReasonOf(identity.status());
      turn_.Request();
    });
  }

  void Proceed() {
    const auto alive = shared_from_this();
    if (over()) return;
    Flush();
    while (!over() && !requests_.empty() && Answer(requests_.front())) requests_.pop_front();
    while (!over() && unsent_.empty() && !due_.empty()) {
      const auto watch = watches_.find(due_.extract(due_.begin()).value());
      if (watch == watches_.end()) continue;
      watch->second->merged->Resume();
      Deliver(*watch->second);
    }
  }
  // False: it must wait.
  bool Answer(Request& request) {
    if (request.progress()) return ReportProgress();
    if (request.cancel) {
      if (watches_.contains(*request.cancel)) EndWatch(*request.cancel, {});
      return true;
    }
    Watch& watch = *request.create;
    if (watch.refusal.empty() && (watch.merged->begun() != 0 || !watch.merged->failure().ok()))
      frontend::AuditStep(call().ref(), {}, watch.merged->key(), watch.merged->failure());
    if (watch.refusal.empty() && !watch.merged->failure().ok())
      watch.refusal = etcd::CancelReasonOf(etcd::ToEtcdError(watch.merged->failure()));
    if (watch.refusal.empty() && watch.merged->begun() == 0) return false;
    if (watch.refusal.empty() && watch.id != 0 && watches_.contains(watch.id))
      watch.refusal = etcd::EtcdError(Reason::kWatchExists).message();
    if (!watch.refusal.empty()) {
      Say(told_, {.watch_id = request.resumed ? watch.id : -1,
                  .created = !request.resumed,
                  .canceled = true,
                  .cancel_reason = watch.refusal});
      return true;
    }
    if (watch.id == 0 && !request.resumed) {
      while (watches_.contains(next_id_)) ++next_id_;
      watch.id = next_id_++;
    }
    watch.announced = true;
    if (!request.resumed) Say(watch.merged->begun(), {.watch_id = watch.id, .created = true});
    if (watch.notifies && !std::exchange(notifying_, true)) NotifyLater();
    due_.insert(watch.id);
    watches_.emplace(watch.id, std::move(request.create));
    return true;
  }
  void EndWatch(int64_t id, std::string_view reason, int64_t compacted = 0) {
    Say(std::max(told_, compacted),
        {.watch_id = id, .canceled = true, .compact_revision = compacted, .cancel_reason = reason});
    watches_.erase(id);
    if (behind_.erase(id) > 0) turn_.Request();
  }

  // ---- Events

  void OnNews(Watch& watch) {
    const MergedWatch& merged = *watch.merged;
    if (wants_leader_ && merged.stuck_since() != env::Time::Never() &&
        Time() - merged.stuck_since() >= context().limits.election_timeout) {
      return End(etcd::NoLeader());
    }
    if (share_.over_budget() && share_.bytes() > kMostWaitingEvents) {
      return End({StatusCode::kUnavailable, "cairn: this member has no memory left for events"});
    }
    watch.announced ? Deliver(watch) : turn_.Request();
  }
  // May destroy the watch.
  void Deliver(Watch& watch) {
    MergedWatch& merged = *watch.merged;
    if (!merged.failure().ok()) {
      frontend::AuditStep(call().ref(), {}, merged.key(), merged.failure());
      return EndWatch(watch.id, etcd::CancelReasonOf(etcd::ToEtcdError(merged.failure())));
    }
    if (merged.compacted() != 0) return EndWatch(watch.id, {}, merged.compacted());
    int64_t reached = 0;
    for (std::vector<std::string> events;; events.clear()) {
      // A watch without events still moves on, so that no compaction overtakes it.
      if (!unsent_.empty() && merged.waiting_bytes() > 0) {
        if (HoldsTooMuch()) merged.Park();
        due_.insert(watch.id);
        return;
      }
      reached = merged.Take(most_, &events);
      if (events.empty()) break;
      watch.quiet = false;
      watch.notify_at = 0;
      if (!SendEvents(watch, reached, events)) return EndWatch(watch.id, etcd::kChangesTooLarge);
    }
    if (watch.notify_at != 0 && reached >= watch.notify_at) {
      watch.notify_at = 0;
      if (merged.start() <= reached + 1 && unsent_.empty()) Say(reached, {.watch_id = watch.id});
    }
    if (reached >= most_ && behind_.erase(watch.id) > 0 && behind_.empty()) turn_.Request();
  }
  bool SendEvents(const Watch& watch, int64_t revision, const std::vector<std::string>& bytes) {
    using Responses = etcd::WatchResponses;
    const std::vector<std::string_view> views(bytes.begin(), bytes.end());
    const mvcc::WatchEvents events{watch.id, revision, 0, watch.fragments, views};
    const size_t most =
        std::min(apply::kMaxAnswerBytes, context().clients.options().max_sent_message_bytes());
    const size_t limit = std::min(context().limits.max_request_bytes + etcd::kRequestSlack, most);
    if ((watch.fragments ? Responses::LargestEvent(events) : Responses::SizeBound(events)) > most)
      return false;
    told_ = std::max(told_, revision);
    for (size_t begin = 0, end = 0; begin < views.size(); begin = end) {
      end = watch.fragments ? Responses::EndOfFragment(events, begin, limit) : views.size();
      Send(responses_.Encode(events, begin, end, end < views.size()));
    }
    return true;
  }

  // ---- Progress

  // A client takes the revision of a report as its new place. So no later event may come before it, and
  // the watches stop at the Now until all have reached it.
  bool ReportProgress() {
    if (most_ == INT64_MAX) {
      if (watches_.empty()) return true;
      const auto live = [](const auto& each) { return each.second->merged->live(); };
      if (!unsent_.empty() || !std::ranges::all_of(watches_, live)) return PutOffProgress();
      most_ = 0;
      const env::Time deadline = Time() + context().limits.election_timeout / 2;
      context().store.AskNow(deadline, Guard([this, report = report_](const Result<Now>& now) {
                               if (report == report_ && now.ok()) StopAt(now->revision);
                             }));
      context().executor.Schedule(deadline, Guard([this, report = report_] {
                                    if (report != report_) return;
                                    overdue_ = true;
                                    turn_.Request();
                                  }));
    }
    const bool reached = most_ > 0 && behind_.empty();
    if (!reached && !overdue_) return false;
    const auto begun = [this](const auto& each) {
      return each.second->merged->start() <= most_ + 1;
    };
    if (reached && !watches_.empty() && std::ranges::all_of(watches_, begun))
      Say(most_, {.watch_id = mvcc::kAllWatches});
    ++report_;
    overdue_ = false;
    most_ = INT64_MAX;
    behind_.clear();
    for (const auto& [id, watch] : watches_) due_.insert(id);
    return reached || PutOffProgress();
  }
  void StopAt(int64_t revision) {
    most_ = revision;
    for (const auto& [id, watch] : watches_) {
      behind_.insert(id);
      due_.insert(id);
      watch->merged->CloseUpTo(revision);
    }
    turn_.Request();
  }
  // A watch that is far behind, or whose shard is down, must not hold up the others.
  bool PutOffProgress() {
    if (std::exchange(put_off_, true)) return true;
    context().executor.Schedule(Time() + context().limits.election_timeout / 4, Guard([this] {
                                  put_off_ = false;
                                  requests_.emplace_back();
                                  turn_.Request();
                                }));
    return true;
  }

  // Adds up to a tenth at random, so that streams opened together are not notified together.
  void NotifyLater() {
    const env::Duration interval = context().limits.watch_progress_interval;
    const uint64_t more =
        context().executor.random().Below(static_cast<uint64_t>(interval.count() / 10 + 1));
    notify_timer_.At(Time() + interval + env::Duration(static_cast<int64_t>(more)), Guard([this] {
                       context().store.AskNow(Time() + context().limits.request_timeout,
                                              Then<&WatchCall::Notify>(this));
                     }));
  }
  void Notify(const Result<Now>& now) {
    NotifyLater();
    if (!now.ok()) return;
    for (const auto& [id, watch] : watches_) {
      if (!std::exchange(watch->quiet, true) || !watch->notifies) continue;
      watch->notify_at = now->revision;
      watch->merged->CloseUpTo(now->revision);
      due_.insert(id);
    }
    turn_.Request();
  }

  // ---- Output

  void Say(int64_t revision, const etcd::WatchResponses::Plain& response) {
    told_ = std::max(told_, revision);
    const std::string bytes = responses_.Encode(revision, response);
    const std::string_view pieces[] = {bytes};
    Send(pieces);
  }
  void Send(std::span<const std::string_view> pieces) {
    if (unsent_.empty() && call().TrySend(pieces)) return;
    std::string& kept = unsent_.emplace_back();
    for (const std::string_view piece : pieces) kept += piece;
    share_.Add(kept.size());
  }
  void Flush() {
    for (; !unsent_.empty(); unsent_.pop_front()) {
      const std::string_view pieces[] = {unsent_.front()};
      if (!call().TrySend(pieces)) return;
      share_.Release(unsent_.front().size());
    }
  }
  // Many paused streams must leave the memory to answers. They catch up from the shards later.
  bool HoldsTooMuch() const {
    const etcd::IndexBudget& all = *context().budgets.answers;
    return share_.bytes() > kMostWaitingEvents || all.used > all.limit / 4;
  }

  const bool wants_leader_;
  etcd::WatchResponses responses_;
  etcd::BudgetShare share_;  // for events that wait, and for unsent_
  std::list<Request> requests_;
  std::map<int64_t, std::shared_ptr<Watch>> watches_;
  std::set<int64_t> due_;  // watches that may have something to deliver
  int64_t next_id_ = 0;
  int64_t told_ = 0;               // the highest revision in a response
  std::list<std::string> unsent_;  // responses for which there was no room
  // For the progress report of the first request.
  int64_t most_ = INT64_MAX;  // no later event is sent; 0 until the Now is known
  std::set<int64_t> behind_;
  uint64_t report_ = 0;
  bool overdue_ = false, put_off_ = false, notifying_ = false;
  env::Timer notify_timer_{context().executor};
  env::TurnTask turn_;
};

}  // namespace

std::unique_ptr<http::StreamHandler> TakeWatch(Context& context, const http::CallInfo& info,
                                               http::StreamCall call) {
  const auto job = Job::Make<WatchCall>(context, info, call);
  if (!info.resumed.empty()) job->Resume(etcd::Resumed(info.resumed).rest);
  return StreamJob::HandlerOf(job);
}

}  // namespace cairn::sharding
