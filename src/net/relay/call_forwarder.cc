#include "src/net/relay/call_forwarder.h"

#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "src/base/quoted.h"
#include "src/env/timer.h"

namespace cairn::relay {
namespace {

// The pause between attempts grows by a millisecond each time, up to this many.
constexpr uint32_t kLongestPauseMs = 50;
// A quiet call that comes back after this time was served, not declined.
constexpr env::Duration kServedAfter = env::seconds(1);

}  // namespace

class CallForwarder::Passage final : public http::StreamHandler,
                                     public http::AnswerMaker,
                                     private http::FollowingReceiver {
 public:
  Passage(CallForwarder& forwarder, const http::CallInfo& info, http::CallRef call, bool streaming)
      : forwarder_(&forwarder),
        older_(std::exchange(forwarder.newest_, this)),
        unary_(call),
        stream_(call),
        deadline_(info.deadline),
        search_{.streaming = streaming},
        since_(forwarder.executor_.Now()),
        waiting_{std::string(info.resumed), {}} {
    if (older_ != nullptr) older_->newer_ = this;
    ++forwarder.calls_;
    texts_.reserve(info.path.size() + info.peer.size() + info.common_name.size() +
                   info.site.size());
    path_ = Keep(info.path);
    peer_ = Keep(info.peer);
    common_name_ = Keep(info.common_name);
    site_ = Keep(info.site);
    if (!std::ranges::all_of(info.metadata, [](const std::string& each) { return each.empty(); }))
      metadata_.assign(info.metadata.begin(), info.metadata.end());
  }
  ~Passage() override { Leave(); }

  void Try() {
    next_.reset();
    tried_ = Now();
    auto next = forwarder_->guide_.Lead({.path = path_,
                                         .peer = peer_,
                                         .common_name = common_name_,
                                         .deadline = deadline_,
                                         .metadata = metadata_,
                                         .site = site_,
                                         .resumed = waiting_.state},
                                        search_, this);
    if (forwarder_ == nullptr) return;  // it was refused there
    if (!next.ok()) return OnDone(next.status());
    if (*next == nullptr) return TryLater();
    next_ = *std::move(next);
    placed_ = true;
    forwarder_->held_bytes_ -= std::exchange(held_bytes_, 0);
    waiting_.state.clear();
    for (const std::string& message : std::exchange(waiting_.messages, {})) next_->Send(message);
    if (half_closed_) next_->HalfClose();
  }

  // ---- From the client.
  void OnMessage(std::string_view message) override {
    if (forwarder_ == nullptr) return;
    if (placed_) return next_->Send(message);
    if (forwarder_->held_bytes_ > forwarder_->options_.most_bytes) {
      return OnDone({StatusCode::kResourceExhausted, Reason::kTooManyRequests,
                     "too many requests wait for a store"});
    }
    Charge(waiting_.messages.emplace_back(message));
  }
  void OnHalfClose() override {
    half_closed_ = true;
    if (placed_) next_->HalfClose();
  }
  void OnCancelled() override {
    Leave();
    next_.reset();
  }
  void OnDrained() override {
    if (placed_) next_->Drained();
  }

  bool streaming() const { return search_.streaming; }
  Passage* older() const { return older_; }
  void End(const Status& why) {
    OnDone(why);
    next_.reset();
  }

 private:
  // ---- From the place that serves it.
  size_t OnMessage(std::string message) override {
    answered_ = true;
    if (streaming()) return stream_.Send(std::move(message));
    unary_.ReplyToWrite(std::move(message));
    return 0;
  }
  void OnBegin(uint64_t size) override { unary_.Begin(size, /*wrote=*/true); }
  size_t OnPiece(std::string piece) override { return unary_.Send(std::move(piece)); }
  size_t unsent_bytes() const override { return stream_.unsent_bytes(); }
  bool HasRoom(size_t bytes) override { return stream_.HasRoom(bytes); }
  bool Reserve(size_t bytes) override { return stream_.Reserve(bytes); }
  void OnDone(const Status& status) override {
    if (forwarder_ == nullptr) return;
    stream_.Finish(forwarder_->guide_.Translate(status));
    Leave();
  }
  void OnSuspended(http::Suspended suspended) override {
    if (forwarder_ == nullptr) return;
    placed_ = false;
    waiting_ = std::move(suspended);
    for (const std::string& message : waiting_.messages) Charge(message);
    if (!std::exchange(answered_, false) && Now() - tried_ < kServedAfter) return TryLater();
    since_ = Now();
    attempts_ = 0;
    TryAfter(0);
  }

  std::string_view Keep(std::string_view text) {
    texts_.insert(texts_.end(), text.begin(), text.end());
    return {texts_.data() + texts_.size() - text.size(), text.size()};
  }
  env::Time Now() const { return forwarder_->executor_.Now(); }
  void TryLater() {
    if (Now() - since_ < forwarder_->options_.timeout)
      return TryAfter(std::min(attempts_++, kLongestPauseMs));
    OnDone({StatusCode::kUnavailable, "cairn: this member finds no working replica of the store " +
                                          Quoted(site_) + "; see `cairn store status`"});
  }
  void TryAfter(uint32_t ms) {
    timer_.At(Now() + env::milliseconds(ms), [this] {
      if (!stream_.cancelled()) Try();
    });
  }
  void Charge(const std::string& message) {
    held_bytes_ += message.size() + sizeof(std::string);
    forwarder_->held_bytes_ += message.size() + sizeof(std::string);
  }
  void Leave() {
    if (forwarder_ == nullptr) return;
    placed_ = false;
    timer_.Cancel();
    forwarder_->held_bytes_ -= held_bytes_;
    (newer_ != nullptr ? newer_->older_ : forwarder_->newest_) = older_;
    if (older_ != nullptr) older_->newer_ = newer_;
    --std::exchange(forwarder_, nullptr)->calls_;
  }

  CallForwarder* forwarder_;  // null: the call has ended
  Passage *older_, *newer_ = nullptr;
  // Two faces of the same call.
  http::UnaryCall unary_;
  http::StreamCall stream_;
  absl::InlinedVector<char, 96> texts_;
  std::string_view path_, peer_, common_name_, site_;
  std::vector<std::string> metadata_;  // empty if all of it is
  const env::Time deadline_;
  Search search_;
  uint32_t attempts_ = 0;
  env::Time since_, tried_;  // the first and the last attempt of this search
  http::Suspended waiting_;  // while the call has no place
  size_t held_bytes_ = 0;
  bool placed_ = false, answered_ = false, half_closed_ = false;
  env::Timer timer_{forwarder_->executor_};
  std::unique_ptr<http::LocalCall> next_;
};

CallForwarder::~CallForwarder() {
  while (newest_ != nullptr) newest_->OnCancelled();
}

void CallForwarder::Unary(const http::CallInfo& info, std::string_view message,
                          http::UnaryCall call) {
  if (call.cancelled()) return;
  auto made = std::make_unique<Passage>(*this, info, call.ref(), /*streaming=*/false);
  Passage& passage = *made;
  call.Attach(std::move(made));
  passage.Try();
  passage.OnMessage(message);
}

std::unique_ptr<http::StreamHandler> CallForwarder::Stream(const http::CallInfo& info,
                                                           http::StreamCall call) {
  auto passage = std::make_unique<Passage>(*this, info, call.ref(), /*streaming=*/true);
  passage->Try();
  return passage;
}

void CallForwarder::EndStreams(const Status& why) {
  for (Passage* next = newest_; next != nullptr;) {
    Passage& passage = *std::exchange(next, next->older());
    if (passage.streaming()) passage.End(why);
  }
}

}  // namespace cairn::relay
