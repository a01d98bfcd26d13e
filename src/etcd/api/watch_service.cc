#include "src/etcd/api/watch_service.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "proto/etcd/rpc.pb.h"
#include "src/base/mutation.h"
#include "src/base/proto.h"
#include "src/etcd/api/errors.h"
#include "src/etcd/api/fragment_reader.h"
#include "src/etcd/api/message.h"
#include "src/etcd/api/metadata.h"
#include "src/etcd/api/stream_caller.h"
#include "src/etcd/state/answer.h"

namespace cairn::etcd {
namespace {

using etcdserverpb::WatchCreateRequest;
using etcdserverpb::WatchRequest;

// A stream's watches pause when this much of it is unsent.
constexpr size_t kMostUnsent = 2 << 20;
// The maximum size of the responses that wait until all fragments of an earlier one are sent.
constexpr size_t kMostHeldBack = 256 << 10;
// The longest time in one turn for sending the rest of such a response.
constexpr env::Duration kFragmentSlice = env::microseconds(200);
// How long to wait before trying again when other streams have used up the room.
constexpr env::Duration kRetry = env::milliseconds(20);
// Added to the largest allowed request to get the size at which fragments are cut. etcd adds the
// same amount for the data around a request.
constexpr size_t kRequestSlack = 512 << 10;

// After a start, requests wait until this member has caught up. These limit the total size of the
// waiting requests, and how many streams continue in one turn afterwards.
constexpr size_t kMostHeld = 64 << 20;
constexpr size_t kHeldBytes = 64;  // for each request, in addition to its bytes
constexpr int kHeldStreams = 256;

// After a change of permissions, how many watches are judged in one turn. A stream is judged whole.
constexpr size_t kJudgedWatches = 2000;

// The memory for a watch, in addition to its key and the end of its range.
constexpr size_t kWatchBytes = 128;

constexpr std::string_view kTooMany =
    "etcdserver: all watches together take the memory that this member has for them";
constexpr std::string_view kTooLarge =
    "etcdserver: the changes of one transaction are too large for one response; ask for fragments";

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

// etcd writes the code too, and its client asks again if it finds an invalid token here.
std::string ReasonOf(const Status& refusal) {
  const char* const code = refusal.code() == StatusCode::kUnauthenticated    ? "Unauthenticated"
                           : refusal.code() == StatusCode::kPermissionDenied ? "PermissionDenied"
                                                                             : "InvalidArgument";
  return std::string("rpc error: code = ") + code + " desc = " + refusal.message();
}

}  // namespace

// ---- Responses

std::string WatchResponses::Encode(int64_t revision, const Plain& response) const {
  std::string bytes;
  AppendHeader(member_.header(), revision, &bytes);
  ProtoWriter w(&bytes);
  w.Int64(2, response.watch_id);
  w.Bool(3, response.created);
  w.Bool(4, response.canceled);
  w.Int64(5, response.compact_revision);
  w.Bytes(6, response.cancel_reason);
  return bytes;
}

std::span<const std::string_view> WatchResponses::Encode(const mvcc::WatchEvents& events,
                                                         size_t begin, size_t end, bool more) {
  heads_.clear();
  head_ends_.clear();
  AppendHeader(member_.header(), events.revision, &heads_);
  ProtoWriter w(&heads_);
  w.Int64(2, events.watch_id);
  w.Bool(7, more);
  for (size_t i = begin; i < end; ++i) {
    w.Prefix(11, events.events[i].size());
    head_ends_.push_back(heads_.size());
  }
  pieces_.clear();
  size_t at = 0;
  for (size_t i = begin; i < end; ++i) {
    const size_t head_end = head_ends_[i - begin];
    pieces_.push_back(std::string_view(heads_).substr(at, head_end - at));
    pieces_.push_back(events.events[i]);
    at = head_end;
  }
  return pieces_;
}

namespace {
constexpr size_t kHeadBytes = 64;  // the maximum for a response
constexpr size_t kEventHeadBytes = 6;
}  // namespace

size_t WatchResponses::EndOfFragment(const mvcc::WatchEvents& events, size_t begin, size_t limit) {
  size_t size = kHeadBytes;
  size_t end = begin;
  do {
    size += kEventHeadBytes + events.events[end++].size();
  } while (end < events.events.size() &&
           size + kEventHeadBytes + events.events[end].size() < limit);
  return end;
}

size_t WatchResponses::SizeBound(const mvcc::WatchEvents& events) {
  size_t bytes = 0;
  for (const std::string_view event : events.events) bytes += event.size();
  return SizeBound(events.events.size(), bytes);
}

size_t WatchResponses::LargestEvent(const mvcc::WatchEvents& events) {
  size_t largest = 0;
  for (const std::string_view event : events.events) largest = std::max(largest, event.size());
  return SizeBound(1, largest);
}

size_t WatchResponses::SizeBound(size_t events, size_t bytes) {
  return kHeadBytes + events * kEventHeadBytes + bytes;
}

// ---- One stream

class WatchService::Stream final : public http::StreamHandler, private mvcc::WatchReceiver {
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
        id_(hub_.Open(this)) {
    streams_->open.emplace(number_, this);
    if (!info.resumed.empty()) Resume(Resumed(info.resumed).rest);
  }
  ~Stream() override { Leave(); }

  void OnMessage(std::string_view message) override {
    if (left_ || streams_->service == nullptr) return;
    if (!service().Hold(number_, message)) Take(message);
  }
  // `finally`: a refusal counts, because this member has caught up since the request came.
  void Take(std::string_view message, bool finally = false) {
    if (left_) return;
    WatchRequest request;
    if (!Parse(message, &request)) return End(MalformedRequest());
    if (request.has_create_request()) {
      const Status may = MayCreate(request.create_request());
      if (may.ok()) return Create(request.create_request());
      if (!finally) return service().Reconsider(number_, message);
      Refuse(ReasonOf(may));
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
    if (left_ || rest_ != nullptr || service().held_.contains(number_) ||
        service().refused_.contains(number_)) {
      return std::nullopt;
    }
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

  void End(const Status& why) {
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
      const mvcc::WatchWish wish = hub_.WishOf(id_, id);
      const Status may = callers.MayRead(caller_.Earlier(), {wish.key, wish.range_end});
      if (!may.ok()) End(id, ReasonOf(may));
      if (left_) break;
    }
    return ids.size();
  }

  const bool wants_leader_;  // NOLINT: read by the service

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
    if (service().watch_bytes_ + bytes > service().limits_.watch_bytes) {
      return Status(StatusCode::kUnavailable, std::string(kTooMany));
    }
    Result<int64_t> id = hub_.Create(id_, SpecOf(request));
    if (!id.ok()) return ToEtcdError(id.status());
    ++watches_;
    watch_bytes_ += bytes;
    service().watch_bytes_ += bytes;
    if (request.progress_notify() && notify_timer_ == env::TimerId()) StartNotifying();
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
    service().watch_bytes_ -= bytes;
  }
  void Cancel(int64_t id) { End(id, {}); }
  // Ends a watch, if there is such a one.
  void End(int64_t id, std::string_view reason) {
    if (!hub_.Cancel(id_, id)) return;
    OnWatchOver();
    if (rest_ != nullptr && rest_->watch_id() == id) {
      // Drop the rest of the response, because the next watch may have the same id.
      EndRest();
      GoOnAfter(env::Duration(0));
    }
    Say({.watch_id = id, .canceled = true, .cancel_reason = reason});
  }
  void Refuse(std::string_view reason) {
    Say({.watch_id = -1, .created = true, .canceled = true, .cancel_reason = reason});
  }
  void Say(const WatchResponses::Plain& response) {
    std::string bytes = service().responses_.Encode(hub_.revision(), response);
    if (rest_ == nullptr) return SayBytes(std::move(bytes));
    // Clients join consecutive fragments, so nothing may be sent between them.
    held_back_bytes_ += bytes.size();
    held_back_.push_back(std::move(bytes));
    if (held_back_bytes_ > kMostHeldBack) {
      End({StatusCode::kResourceExhausted, "the client does not read this stream fast enough"});
    }
  }
  // Appends to the unsent data, as for events. If the client sends requests but reads nothing, this
  // ends its stream.
  void SayBytes(std::string bytes) {
    const std::string_view pieces[] = {bytes};
    if (!call_.TrySend(pieces, SIZE_MAX)) call_.Send(std::move(bytes));
  }

  // ---- Called by the hub.
  bool OnEvents(const mvcc::WatchEvents& events) override {
    if (streams_->service == nullptr) return true;
    if (Judge() > 0 && (left_ || !hub_.Has(id_, events.watch_id))) return true;
    if (rest_ != nullptr) return false;  // the hub resumes when the rest is sent
    const size_t size = WatchResponses::SizeBound(events);
    // A larger response might never fit, and would be read again and again.
    const size_t most = std::min(apply::kMaxAnswerBytes, service().max_message_bytes_);
    const size_t limit = std::min(service().limits_.max_request_bytes + kRequestSlack, most);
    const bool in_fragments = events.fragment && size >= limit && events.events.size() > 1;
    if (size > most && (!in_fragments || WatchResponses::LargestEvent(events) > most)) {
      const int64_t id = events.watch_id;
      if (hub_.Cancel(id_, id)) OnWatchOver();
      Say({.watch_id = id, .canceled = true, .cancel_reason = kTooLarge});
      return true;
    }
    if (in_fragments) return SendFragments(events, limit);
    WatchResponses& responses = service().responses_;
    const auto pieces = responses.Encode(events, 0, events.events.size(), /*more=*/false);
    return call_.TrySend(pieces, kMostUnsent) || NoRoom();
  }
  bool OnProgress(int64_t watch_id, int64_t revision) override {
    if (streams_->service == nullptr) return true;
    if (rest_ != nullptr) return false;  // the hub resumes when the rest is sent
    const std::string response = service().responses_.Encode(revision, {.watch_id = watch_id});
    const std::string_view pieces[] = {response};
    return call_.TrySend(pieces, kMostUnsent) || NoRoom();
  }
  void OnCompacted(int64_t watch_id, int64_t compacted_revision) override {
    if (streams_->service == nullptr) return;
    OnWatchOver();
    // The compact_revision is the reason, so no text is needed.
    Say({.watch_id = watch_id, .canceled = true, .compact_revision = compacted_revision});
  }

  // Sends as many fragments as there is room for. SendRest reads the others again later.
  bool SendFragments(const mvcc::WatchEvents& events, size_t limit) {
    WatchResponses& responses = service().responses_;
    size_t end = 0;
    for (size_t begin = 0; begin < events.events.size(); begin = end) {
      end = WatchResponses::EndOfFragment(events, begin, limit);
      const auto pieces = responses.Encode(events, begin, end, end < events.events.size());
      if (call_.TrySend(pieces, kMostUnsent)) continue;
      NoRoom();
      if (begin == 0) return false;
      rest_ = std::make_unique<FragmentReader>(store_, hub_.WishOf(id_, events.watch_id), events,
                                               begin, limit);
      break;
    }
    return true;
  }
  // Returns true when the whole response is sent.
  bool SendRest() {
    if (call_.AwaitDrained()) return false;
    const env::Time until = executor_.NowExact() + kFragmentSlice;
    do {
      const Result<bool> whole = rest_->Gather();
      if (!whole.ok()) return LoseRest(whole.status());
      if (!*whole) continue;
      const mvcc::WatchEvents events = rest_->fragment();
      const auto pieces =
          service().responses_.Encode(events, 0, events.events.size(), rest_->more());
      if (!call_.TrySend(pieces, kMostUnsent)) {
        rest_->Drop();
        GoOnAfter(kRetry);
        return false;
      }
      if (!rest_->more()) {
        EndRest();
        return true;
      }
      rest_->GoOn();
      if (call_.AwaitDrained()) return false;
    } while (executor_.NowExact() < until);
    GoOnAfter(env::Duration(0));
    return false;
  }
  void EndRest() {
    rest_.reset();
    held_back_bytes_ = 0;
    for (std::string& bytes : std::exchange(held_back_, {})) SayBytes(std::move(bytes));
  }
  // The rest of the response can no longer be read.
  bool LoseRest(const Status& why) {
    const int64_t id = rest_->watch_id();
    EndRest();
    if (why.code() != StatusCode::kOutOfRange) {
      (void)service().failures_.Report(why);
      End(Stopped(why));
      return false;
    }
    if (hub_.Cancel(id_, id)) OnCompacted(id, store_.compacted_revision());
    return true;
  }

  // OnDrained reports when there is room again. It does not come if nothing of this stream is
  // unsent, so a timer is needed then.
  bool NoRoom() {
    if (call_.unsent_bytes() == 0 && retry_timer_ == env::TimerId()) GoOnAfter(kRetry);
    return false;
  }
  void GoOnAfter(env::Duration wait) {
    executor_.Cancel(retry_timer_);
    retry_timer_ = executor_.Schedule(executor_.Now() + wait, [this] {
      retry_timer_ = {};
      GoOn();
    });
  }
  void GoOn() {
    Judge();
    if (left_ || streams_->service == nullptr) return;
    if (rest_ == nullptr || SendRest()) hub_.Resume(id_);
  }

  void StartNotifying() {
    // Add up to a tenth at random, so that streams opened together are not notified together.
    const env::Duration interval = service().limits_.watch_progress_interval;
    const auto tenth = static_cast<uint64_t>(std::max<int64_t>(interval.count() / 10, 1));
    notify_interval_ =
        interval + env::Duration(static_cast<int64_t>(executor_.random().Below(tenth)));
    ScheduleNotify();
  }
  void ScheduleNotify() {
    notify_timer_ = executor_.Schedule(executor_.Now() + notify_interval_, [this] {
      hub_.NotifyProgress(id_);
      ScheduleNotify();
    });
  }

  void Leave() {
    if (left_) return;
    left_ = true;
    executor_.Cancel(retry_timer_);
    executor_.Cancel(notify_timer_);
    hub_.Close(id_);
    streams_->open.erase(number_);
    if (streams_->service != nullptr) {
      service().DropHeld(number_);
      service().watch_bytes_ -= std::exchange(watch_bytes_, 0);
    }
    rest_.reset();
    std::vector<std::string>().swap(held_back_);
  }

  std::shared_ptr<Streams> streams_;
  const uint64_t number_;
  env::Executor& executor_;
  mvcc::Store& store_;
  mvcc::WatchHub& hub_;
  StreamCaller caller_;
  uint64_t judged_;  // Callers::generation() at the last judgement
  http::StreamCall call_;
  mvcc::WatchStreamId id_;
  bool left_ = false;
  // The rest of a response whose first fragments are sent, or null. After it come the responses in
  // held_back_.
  std::unique_ptr<FragmentReader> rest_;
  std::vector<std::string> held_back_;
  size_t held_back_bytes_ = 0;
  size_t watches_ = 0, watch_bytes_ = 0;  // their number and their memory
  env::TimerId retry_timer_, notify_timer_;
  env::Duration notify_interval_{0};
};

// ---- The service

WatchService::WatchService(Methods& methods, const Callers& callers, env::Executor& executor,
                           mvcc::Store& store, mvcc::WatchHub& hub, const ThisMember& member,
                           const ReadFailures& failures, const frontend::CatchUp& catch_up,
                           size_t max_message_bytes, const Limits& limits, Budgets& budgets)
    : methods_(methods),
      callers_(callers),
      executor_(executor),
      store_(store),
      hub_(hub),
      member_(member),
      failures_(failures),
      max_message_bytes_(max_message_bytes),
      limits_(limits),
      responses_(member),
      streams_(std::make_shared<Streams>(Streams{this})),
      leader_loss_(executor, member, limits.election_timeout,
                   [this] {
                     streams_->ForEach([](Stream& stream) {
                       if (stream.wants_leader_) stream.End(NoLeader());
                     });
                   }),
      catch_up_(catch_up),
      held_bytes_(budgets.held_watch_bytes),
      watch_bytes_(budgets.watch_bytes),
      judge_(executor, [this] { JudgeStreams(); }) {
  methods.HandleStream("/etcdserverpb.Watch/Watch", this, &WatchService::Watch);
}

WatchService::~WatchService() {
  executor_.Cancel(held_timer_);
  streams_->service = nullptr;
}

// As in etcd, an invalid token does not end the stream. Each request for a watch is refused with the
// reason, and clients then log in again.
std::unique_ptr<http::StreamHandler> WatchService::Watch(const http::CallInfo& info,
                                                         http::StreamCall call) {
  return std::make_unique<Stream>(streams_, info, std::move(call));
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

bool WatchService::Hold(uint64_t stream, std::string_view message) {
  const auto refused = refused_.empty() ? refused_.end() : refused_.find(stream);
  const bool in_order = refused == refused_.end() && (held_.empty() || !held_.contains(stream));
  if (in_order && catch_up_.done()) [[likely]]
    return false;
  if (!TakeRoom(stream, message)) return true;
  if (refused != refused_.end()) {
    refused->second.requests.emplace_back(message);
    return true;
  }
  held_[stream].emplace_back(message);
  if (held_timer_ == env::TimerId()) {
    held_timer_ = executor_.Schedule(executor_.Now() + kRetry, [this] { TakeHeld(); });
  }
  return true;
}

bool WatchService::TakeRoom(uint64_t stream, std::string_view message) {
  const size_t most = std::min(kMostHeld, limits_.watch_bytes);
  if (held_bytes_ + message.size() + kHeldBytes > most) {
    const Status starting(StatusCode::kUnavailable, "etcdserver: server is starting");
    streams_->open.at(stream)->End(catch_up_.done() ? EtcdError(Reason::kTooManyRequests)
                                                    : starting);
    return false;
  }
  held_bytes_ += message.size() + kHeldBytes;
  return true;
}

void WatchService::GiveRoom(const std::vector<std::string>& messages) {
  for (const std::string& message : messages) held_bytes_ -= message.size() + kHeldBytes;
}

void WatchService::DropHeld(uint64_t stream) {
  if (const auto held = held_.extract(stream); !held.empty()) GiveRoom(held.mapped());
  if (const auto refused = refused_.extract(stream); !refused.empty()) {
    GiveRoom(refused.mapped().requests);
  }
}

void WatchService::TakeHeld() {
  held_timer_ = {};
  const bool caught_up = catch_up_.done();
  for (int n = 0; caught_up && n < kHeldStreams && !held_.empty(); ++n) {
    const auto held = held_.extract(held_.begin());
    GiveRoom(held.mapped());
    for (const std::string& message : held.mapped()) {
      // An earlier request may have ended the stream, or its client may have gone.
      const auto at = streams_->open.find(held.key());
      if (at != streams_->open.end()) at->second->OnMessage(message);
    }
  }
  if (held_.empty()) return;
  const env::Duration wait = caught_up ? env::Duration(0) : kRetry;
  held_timer_ = executor_.Schedule(executor_.Now() + wait, [this] { TakeHeld(); });
}

void WatchService::Reconsider(uint64_t stream, std::string_view message) {
  if (!TakeRoom(stream, message)) return;
  refused_[stream].requests.emplace_back(message);
  AskForRefused(stream);
}

void WatchService::AskForRefused(uint64_t stream) {
  Refused& refused = refused_.at(stream);
  refused.asked_for = refused.requests.size();
  // If there is no leader to ask, what this member knows decides.
  methods_.CatchUp(executor_.Now() + limits_.request_timeout,
                   [streams = streams_, stream](const Status&) {
                     if (streams->service != nullptr) streams->service->TakeRefused(stream);
                   });
}

void WatchService::TakeRefused(uint64_t stream) {
  const auto refused = refused_.find(stream);
  if (refused == refused_.end()) return;  // the stream has ended
  std::vector<std::string> later = std::move(refused->second.requests);
  const auto middle = later.begin() + static_cast<ptrdiff_t>(refused->second.asked_for);
  const std::vector<std::string> ready(std::make_move_iterator(later.begin()),
                                       std::make_move_iterator(middle));
  later.erase(later.begin(), middle);
  GiveRoom(ready);
  refused->second.requests = std::move(later);
  for (const std::string& message : ready) {
    const auto at = streams_->open.find(stream);
    if (at == streams_->open.end()) return;
    at->second->Take(message, /*finally=*/true);
  }
  const auto left = refused_.find(stream);
  if (left == refused_.end()) return;
  if (left->second.requests.empty()) {
    refused_.erase(left);
  } else {
    AskForRefused(stream);
  }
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
