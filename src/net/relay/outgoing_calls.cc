#include "src/net/relay/outgoing_calls.h"

#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <span>
#include <utility>

namespace cairn::relay {
namespace {

// Requests up to this size, such as keep-alives, may exceed the link's limit by a quarter.
constexpr size_t kShortRequestBytes = 1 << 10;

Status LinkIsFull() {
  return {StatusCode::kResourceExhausted,
          "cairn: too many requests wait for the member that has this store"};
}

}  // namespace

// It keeps each request until the other member has taken it, because the call may come back before.
class OutgoingCalls::Call final : public http::LocalCall {
 public:
  Call(OutgoingCalls& link, bool streaming, std::string_view resumed,
       http::FollowingReceiver* receiver)
      : link_(&link),
        id_(++link.last_call_),
        position_(link.written()),
        streaming_(streaming),
        receiver_(receiver),
        resumed_(resumed) {
    link.calls_.emplace_hint(link.calls_.end(), id_, this);
  }
  ~Call() override { Cancel(); }

  bool streaming() const override { return streaming_; }
  void Send(std::string_view message) override {
    if (link_ == nullptr) return;
    if (const Status room = CheckRoomFor(message.size()); !room.ok()) {
      Cancel();
      return receiver_->OnDone(room);
    }
    link_->kept_bytes_ += Cost(kept_.emplace_back(link_->requests_.Copy(message)));
    link_->Write(Record::kRequest, id_, message);
  }
  void HalfClose() override {
    if (link_ != nullptr) link_->Write(Record::kHalfClose, id_);
  }
  // A receiver that is itself the end of a link says this whenever its client has taken a part.
  void Drained() override {
    if (link_ != nullptr) TellRead(receiver_->unsent_bytes());
  }

  void OnRecord(Record record, WireReader& body) {
    if (record == Record::kDeclined) return GiveBack({std::move(resumed_), {}});
    if (!resumed_.empty()) std::string().swap(resumed_);
    Forget(body.Varint());
    if (record == Record::kSize) return receiver_->OnBegin(body.Varint());
    if (record == Record::kAnswer || record == Record::kPiece)
      return Pass(record, std::string(body.rest()));
    if (record == Record::kDone) {
      const auto code = std::min(static_cast<StatusCode>(body.U8()), StatusCode::kUnauthenticated);
      Leave();
      receiver_->OnDone({code, std::string(body.rest())});
    } else if (record == Record::kSuspended) {
      http::Suspended suspended{std::string(body.String()), {}};
      while (!body.rest().empty()) suspended.messages.emplace_back(body.String());
      GiveBack(std::move(suspended));
    }
  }
  bool was_sent() const { return link_->sent() > position_; }
  void OnBroken() {
    if (!was_sent()) return GiveBack({std::move(resumed_), {}});
    Leave();
    receiver_->OnDone(
        Status::OutcomeUnknown({StatusCode::kUnavailable, Reason::kConnectionLost,
                                "lost the connection to the member that has this store"}));
  }
  void Leave() {
    for (const SharedBytes& message : Untaken()) link_->kept_bytes_ -= Cost(message);
    std::exchange(link_, nullptr)->calls_.erase(id_);
  }

 private:
  static size_t Cost(const SharedBytes& message) {
    return message.size() + 2 * sizeof(std::string);
  }

  // A link that is at most half full takes a request of any size.
  Status CheckRoomFor(size_t bytes) const {
    if (bytes <= kShortRequestBytes) return link_->CheckRoom();
    const size_t held = std::max<size_t>(link_->kept_bytes_, link_->backlog());
    const size_t most = link_->most_bytes_;
    return held <= most / 2 || held + bytes <= most ? OkStatus() : LinkIsFull();
  }
  std::span<const SharedBytes> Untaken() const {
    return {kept_.data() + taken_, kept_.size() - taken_};
  }
  // A stream may have thousands of requests on their way, so not each answer may move them all.
  void Forget(uint64_t count) {
    for (; count > 0 && taken_ < kept_.size(); --count)
      link_->kept_bytes_ -= Cost(std::exchange(kept_[taken_++], {}));
    if (taken_ == 0 || 2 * taken_ < kept_.size()) return;
    kept_.erase(kept_.begin(), kept_.begin() + std::exchange(taken_, 0));
  }
  void Pass(Record record, std::string bytes) {
    if (streaming_ || record == Record::kPiece) unread_ += bytes.size();
    const size_t unsent = record == Record::kPiece ? receiver_->OnPiece(std::move(bytes))
                                                   : receiver_->OnMessage(std::move(bytes));
    if (unsent == 0) TellRead(0);
  }
  void TellRead(uint64_t unsent) {
    if (link_ == nullptr || unread_ <= unsent) return;
    link_->Write(Record::kRead, id_, Head().Varint(std::exchange(unread_, unsent) - unsent).view());
  }
  void Cancel() {
    if (link_ == nullptr) return;
    link_->Write(Record::kCancel, id_);
    Leave();
  }
  void GiveBack(http::Suspended suspended) {
    Leave();
    for (const SharedBytes& message : Untaken()) suspended.messages.emplace_back(message.view());
    kept_.clear();
    taken_ = 0;
    receiver_->OnSuspended(std::move(suspended));
  }

  OutgoingCalls* link_;  // null: the call has ended
  const uint64_t id_;
  const uint64_t position_;  // of its first record
  const bool streaming_;
  http::FollowingReceiver* const receiver_;
  std::string resumed_;  // until the first answer
  absl::InlinedVector<SharedBytes, 1> kept_;
  size_t taken_ = 0;     // at the front of these
  uint64_t unread_ = 0;  // bytes of answers that the other member counts as unsent
};

OutgoingCalls::~OutgoingCalls() {
  while (!calls_.empty()) calls_.begin()->second->Leave();
}

Status OutgoingCalls::CheckRoom() const {
  const size_t held = std::max<size_t>(kept_bytes_, backlog());
  return held <= most_bytes_ + most_bytes_ / 4 ? OkStatus() : LinkIsFull();
}

Result<std::unique_ptr<http::LocalCall>> OutgoingCalls::Start(GroupId group,
                                                              const http::CallInfo& info,
                                                              bool streaming,
                                                              http::FollowingReceiver* receiver) {
  if (Status s = CheckRoom(); !s.ok()) return s;
  std::unique_ptr<http::LocalCall> call =
      std::make_unique<Call>(*this, streaming, info.resumed, receiver);
  opening_.clear();
  WireWriter writer(&opening_);
  writer.Varint(group.value);
  const bool timed = info.deadline != env::Time::Never();
  const env::Duration timeout = timed ? info.deadline - TimeBase(executor_) : env::Duration();
  writer.Varint(timed ? static_cast<uint64_t>(std::max<int64_t>(timeout.count(), 1)) : 0);
  for (const std::string_view text : {info.path, info.peer, info.common_name, info.resumed})
    writer.String(text);
  for (size_t i = 0; i < info.metadata.size(); ++i) {
    if (info.metadata[i].empty()) continue;
    writer.String(metadata_[i]);
    writer.String(info.metadata[i]);
  }
  Write(Record::kOpen, last_call_, opening_);
  return call;
}

void OutgoingCalls::OnRecord(Record record, uint64_t call, WireReader& body) {
  if (const auto found = calls_.find(call); found != calls_.end())
    found->second->OnRecord(record, body);
}

bool OutgoingCalls::HasCallsToLose() const {
  return !calls_.empty() && calls_.begin()->second->was_sent();
}

void OutgoingCalls::OnBroken() {
  while (!calls_.empty()) calls_.begin()->second->OnBroken();
}

}  // namespace cairn::relay
