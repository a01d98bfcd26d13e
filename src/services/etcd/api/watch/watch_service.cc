#include "src/services/etcd/api/watch/watch_service.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "proto/etcd/rpc.pb.h"
#include "src/base/mutation.h"
#include "src/env/timer.h"
#include "src/services/etcd/api/calls/message.h"
#include "src/services/etcd/api/calls/stream_caller.h"
#include "src/services/etcd/api/watch/watch_output.h"
#include "src/services/frontend/call_audit.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/etcd/metadata.h"

namespace cairn::etcd {
namespace {

using etcdserverpb::WatchCreateRequest;
using etcdserverpb::WatchRequest;

// After a change of permissions, how many watches are judged in one turn. A stream is judged whole.
constexpr size_t kJudgedWatches = 2000;

// The memory for a watch, in addition to its key and the end of its range.
constexpr size_t kWatchBytes = 128;

mvcc::WatchSpec SpecOf(const WatchCreateRequest& request) {
  mvcc::WatchSpec spec;
  spec.keys = {request.key(), request.range_end()};
  spec.start_revision = request.start_revision();
  spec.id = request.watch_id();
  for (const int filter : request.filters()) {
    spec.no_put = spec.no_put || filter == WatchCreateRequest::NOPUT;
    spec.no_delete = spec.no_delete || filter == WatchCreateRequest::NODELETE;
  }
  spec.prev_kv = request.prev_kv();
  spec.fragment = request.fragment();
  spec.progress = request.progress_notify();
  return spec;
}

WatchCreateRequest RequestOf(const mvcc::WatchSpec& spec) {
  WatchCreateRequest request;
  request.set_key(std::string(spec.keys.key));
  request.set_range_end(std::string(spec.keys.range_end));
  request.set_start_revision(spec.start_revision);
  request.set_watch_id(spec.id);
  if (spec.no_put) request.add_filters(WatchCreateRequest::NOPUT);
  if (spec.no_delete) request.add_filters(WatchCreateRequest::NODELETE);
  request.set_prev_kv(spec.prev_kv);
  request.set_fragment(spec.fragment);
  request.set_progress_notify(spec.progress);
  return request;
}

}  // namespace

// ---- One stream

class WatchService::Stream final : public http::StreamHandler,
                                   public WaitingWatches::Stream,
                                   private mvcc::WatchReceiver {
 public:
  Stream(std::shared_ptr<Streams> streams, const http::CallInfo& info, http::StreamCall call)
      : wants_leader_(RequiresLeader(info)),
        streams_(std::move(streams)),
        number_(++streams_->last),
        executor_(service().executor_),
        store_(service().store_),
        hub_(service().hub_),
        caller_(service().callers_, info),
        judged_(service().callers_.generation()),
        call_(std::move(call)),
        output_(executor_, store_, service().responses_, call_, [this] { GoOn(); }),
        id_(hub_.Open(this)) {
    streams_->open.emplace(number_, this);
    if (!info.resumed.empty()) Resume(Resumed(info.resumed).rest);
  }
  ~Stream() override { Leave(); }

  void OnMessage(std::string_view message) override {
    if (left_ || streams_->service == nullptr) return;
    if (!service().waiting_.Hold(number_, message)) Take(message, /*finally=*/false);
  }
  void Take(std::string_view message, bool finally) override {
    if (left_) return;
    WatchRequest request;
    if (!Parse(message, &request)) return End(MalformedRequest());
    if (request.has_create_request()) {
      const Status may = MayCreate(request.create_request());
      if (may.ok() || finally)
        frontend::AuditStep(call_.ref(), {}, request.create_request().key(), may);
      if (may.ok()) return Create(request.create_request());
      if (!finally) return service().waiting_.Reconsider(number_, message);
      Refuse(CancelReasonOf(may));
    } else if (request.has_cancel_request()) {
      Cancel(request.cancel_request().watch_id());
    } else if (request.has_progress_request()) {
      hub_.RequestProgress(id_);
    }
  }
  void OnHalfClose() override {}  // watches continue
  void OnCancelled() override { Leave(); }
  void OnDrained() override { GoOn(); }
  std::optional<http::Suspended> Suspend() override {
    if (left_ || output_.unfinished() || service().waiting_.HasAny(number_)) return std::nullopt;
    std::string watches;
    const auto saved = hub_.Save(id_, [&](const mvcc::WatchSpec& spec) {
      WireWriter(&watches).String(RequestOf(spec).SerializeAsString());
    });
    if (!saved) return std::nullopt;
    http::Suspended suspended{BeginState(caller_.Earlier().get()), {}};
    WireWriter writer(&suspended.state);
    writer.Varint(static_cast<uint64_t>(saved->next_id));
    writer.U8(saved->progress_wanted);
    writer.String(watches);
    return suspended;
  }

  void End(const Status& why) override {
    Leave();
    call_.Finish(why);
  }

  // Ends the watches that the user may no longer read, if permissions have changed since this was
  // last done. Each event comes after this, so none shows what the user may not see. Returns the
  // number of watches that were judged.
  size_t Judge() {
    if (left_ || streams_->service == nullptr) return 0;
    const Callers& callers = service().callers_;
    if (judged_ == callers.generation() || MUTATION("watch-after-revocation")) return 0;
    judged_ = callers.generation();
    const std::vector<int64_t> ids = hub_.IdsOf(id_);
    for (const int64_t id : ids) {
      const mvcc::WatchFilter filter = hub_.FilterOf(id_, id);
      const Status may = callers.MayRead(caller_.Earlier(), {filter.key, filter.range_end});
      if (may.ok()) continue;
      frontend::AuditStep(call_.ref(), {}, filter.key, may);
      EndWatch(id, CancelReasonOf(may));
      if (left_) break;
    }
    return ids.size();
  }

  bool wants_leader() const { return wants_leader_; }

 private:
  WatchService& service() { return *streams_->service; }

  Status MayCreate(const WatchCreateRequest& request) {
    const Callers& callers = service().callers_;
    if (!callers.enabled()) return OkStatus();
    if (Status status = caller_.Check(); !status.ok()) return status;
    // An empty key is the least key.
    const std::string_view key = request.key().empty() ? std::string_view("\0", 1) : request.key();
    return callers.MayRead(caller_.last(), {key, request.range_end()});
  }
  void Create(const WatchCreateRequest& request) {
    if (request.start_revision() < 0) return Refuse(EtcdError(Reason::kCompacted).message());
    const Result<int64_t> id = Add(request);
    if (!id.ok()) return Refuse(id.status().message());
    Say({.watch_id = *id, .created = true});
  }
  Result<int64_t> Add(const WatchCreateRequest& request) {
    const size_t bytes = kWatchBytes + request.key().size() + request.range_end().size();
    if (!service().TakeMemory(bytes))
      return Status(StatusCode::kUnavailable, std::string(kTooManyWatches));
    Result<int64_t> id = hub_.Create(id_, SpecOf(request));
    if (!id.ok()) {
      service().GiveMemory(bytes);
      return ToEtcdError(id.status());
    }
    ++watches_;
    watch_bytes_ += bytes;
    if (request.progress_notify() && !notify_timer_.waiting()) StartNotifying();
    return id;
  }
  // Goes on with the watches of a suspended stream. The client hears nothing of that.
  void Resume(WireReader state) {
    const mvcc::WatchHub::SavedStream saved{static_cast<int64_t>(state.Varint()), state.U8() != 0};
    for (WireReader watches(state.String()); !watches.done();) {
      WatchCreateRequest request;
      if (!Parse(watches.String(), &request) || request.start_revision() <= 0)
        return End(MalformedRequest());
      if (const Result<int64_t> id = Add(request); !id.ok()) return End(id.status());
    }
    hub_.Restore(id_, saved);
    --judged_;  // permissions may have changed on the way
    Judge();
  }
  // A watch has ended. Its size is not known individually, so this subtracts the stream's average.
  void OnWatchOver() {
    const size_t bytes = watch_bytes_ / watches_--;
    watch_bytes_ -= bytes;
    service().GiveMemory(bytes);
  }
  void Cancel(int64_t id) { EndWatch(id, {}); }
  // Ends a watch, if there is such a one.
  void EndWatch(int64_t id, std::string_view reason) {
    if (!hub_.Cancel(id_, id)) return;
    OnWatchOver();
    if (output_.unfinished() == id) output_.DropRest();  // the next watch may have the same id
    Say({.watch_id = id, .canceled = true, .cancel_reason = reason});
  }
  void Refuse(std::string_view reason) {
    Say({.watch_id = -1, .created = true, .canceled = true, .cancel_reason = reason});
  }
  void Say(const WatchResponses::Plain& response) {
    if (output_.Say(hub_.revision(), response)) return;
    End({StatusCode::kResourceExhausted, "the client does not read this stream fast enough"});
  }

  // ---- Called by the hub.
  bool OnEvents(const mvcc::WatchEvents& events) override {
    if (streams_->service == nullptr) return true;
    if (Judge() > 0 && (left_ || !hub_.Has(id_, events.watch_id))) return true;
    if (output_.unfinished()) return false;  // the hub resumes when the rest is sent
    const size_t size = WatchResponses::SizeBound(events);
    // A larger response might never fit, and would be read again and again.
    const size_t most = std::min(apply::kMaxAnswerBytes, service().max_message_bytes_);
    const size_t limit = std::min(service().limits_.max_request_bytes + kRequestSlack, most);
    const bool in_fragments = events.fragment && size >= limit && events.events.size() > 1;
    if (size > most && (!in_fragments || WatchResponses::LargestEvent(events) > most)) {
      const int64_t id = events.watch_id;
      if (hub_.Cancel(id_, id)) OnWatchOver();
      Say({.watch_id = id, .canceled = true, .cancel_reason = kChangesTooLarge});
      return true;
    }
    if (!in_fragments) return output_.SendEvents(events);
    return output_.SendFragments(events, hub_.FilterOf(id_, events.watch_id), limit);
  }
  bool OnProgress(int64_t watch_id, int64_t revision) override {
    if (streams_->service == nullptr) return true;
    if (output_.unfinished()) return false;  // the hub resumes when the rest is sent
    return output_.SendProgress(watch_id, revision);
  }
  void OnCompacted(int64_t watch_id, int64_t compacted_revision) override {
    if (streams_->service == nullptr) return;
    OnWatchOver();
    // The compact_revision is the reason, so no text is needed.
    Say({.watch_id = watch_id, .canceled = true, .compact_revision = compacted_revision});
  }

  // Returns true when the unfinished response of this watch has ended.
  bool SendRest(int64_t id) {
    const Result<bool> ended = output_.SendRest();
    if (ended.ok()) return *ended;
    if (ended.status().code() != StatusCode::kOutOfRange) {
      (void)service().failures_.Report(ended.status());
      End(Stopped(ended.status()));
      return false;
    }
    if (hub_.Cancel(id_, id)) OnCompacted(id, store_.compacted_revision());
    return true;
  }
  void GoOn() {
    Judge();
    if (left_ || streams_->service == nullptr) return;
    const std::optional<int64_t> unfinished = output_.unfinished();
    if (!unfinished || SendRest(*unfinished)) hub_.Resume(id_);
  }

  void StartNotifying() {
    // Add up to a tenth at random, so that streams opened together are not notified together.
    const env::Duration interval = service().limits_.watch_progress_interval;
    const auto tenth = static_cast<uint64_t>(std::max<int64_t>(interval.count() / 10, 1));
    const env::Duration more(static_cast<int64_t>(executor_.random().Below(tenth)));
    notify_timer_.Every(interval + more, [this] { hub_.NotifyProgress(id_); });
  }

  void Leave() {
    if (left_) return;
    left_ = true;
    notify_timer_.Cancel();
    hub_.Close(id_);
    streams_->open.erase(number_);
    if (streams_->service != nullptr) {
      service().waiting_.Drop(number_);
      service().GiveMemory(std::exchange(watch_bytes_, 0));
    }
    output_.Close();
  }

  const bool wants_leader_;
  std::shared_ptr<Streams> streams_;
  const uint64_t number_;
  env::Executor& executor_;
  mvcc::Store& store_;
  mvcc::WatchHub& hub_;
  StreamCaller caller_;
  uint64_t judged_;  // Callers::generation() at the last judgement
  http::StreamCall call_;
  WatchOutput output_;
  mvcc::WatchStreamId id_;
  bool left_ = false;
  size_t watches_ = 0, watch_bytes_ = 0;  // their number and their memory
  env::Timer notify_timer_{executor_};
};

// ---- The service

WatchService::WatchService(Methods& methods, const Callers& callers, env::Executor& executor,
                           mvcc::Store& store, mvcc::WatchHub& hub, const ThisMember& member,
                           const ReadFailures& failures, const frontend::CatchUp& catch_up,
                           size_t max_message_bytes, const Limits& limits, Budgets& budgets)
    : callers_(callers),
      executor_(executor),
      store_(store),
      hub_(hub),
      member_(member),
      failures_(failures),
      max_message_bytes_(max_message_bytes),
      limits_(limits),
      responses_([&member] { return member.header(); }),
      streams_(std::make_shared<Streams>(Streams{this})),
      leader_loss_(executor, member, limits.election_timeout,
                   [this] {
                     streams_->ForEach([](Stream& stream) {
                       if (stream.wants_leader()) stream.End(NoLeader());
                     });
                   }),
      waiting_(executor, methods, catch_up, limits, budgets.held_watch_bytes,
               [this](uint64_t number) {
                 const auto at = streams_->open.find(number);
                 return at == streams_->open.end() ? nullptr : at->second;
               }),
      watch_bytes_(budgets.watch_bytes),
      judge_(executor, [this] { JudgeStreams(); }) {
  methods.HandleStream("/etcdserverpb.Watch/Watch", this, &WatchService::Watch);
}

WatchService::~WatchService() { streams_->service = nullptr; }

// As in etcd, an invalid token does not end the stream. Each request for a watch is refused with the
// reason, and clients then log in again.
std::unique_ptr<http::StreamHandler> WatchService::Watch(const http::CallInfo& info,
                                                         http::StreamCall call) {
  return std::make_unique<Stream>(streams_, info, std::move(call));
}

bool WatchService::TakeMemory(size_t bytes) {
  if (watch_bytes_ + bytes > limits_.watch_bytes) return false;
  watch_bytes_ += bytes;
  return true;
}

void WatchService::JudgeStreams() {
  size_t judged = 0;
  for (auto at = streams_->open.upper_bound(judged_); at != streams_->open.end();
       at = streams_->open.upper_bound(judged_)) {
    judged_ = at->first;
    judged += at->second->Judge();
    if (judged < kJudgedWatches) continue;
    executor_.Post([streams = streams_] {
      if (streams->service != nullptr) streams->service->judge_.Request();
    });
    return;
  }
  judged_ = 0;
}

void WatchService::EndAll(const Status& why) {
  streams_->ForEach([&](Stream& stream) { stream.End(why); });
}

void WatchService::OnReplicaChanged() {
  if (const Status health = member_.health(); !health.ok()) {
    return EndAll(Stopped(health));
  }
  leader_loss_.OnReplicaChanged();
}

}  // namespace cairn::etcd
