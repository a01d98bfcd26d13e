#include "src/net/relay/incoming_calls.h"

#include <algorithm>
#include <utility>

namespace cairn::relay {

class IncomingCalls::Call final : public http::FollowingReceiver {
 public:
  Call(IncomingCalls& link, uint64_t id) : link_(link), id_(id) {}

  void Open(GroupId group, const http::CallInfo& info) {
    auto taken = link_.destination_.Take(group, info, this);
    if (!taken.ok()) return OnDone(taken.status());
    local_ = *std::move(taken);
    if (local_ == nullptr) End(Record::kDeclined, {});
  }
  void OnRecord(Record record, WireReader& body) {
    if (ended_) return;
    if (record == Record::kRequest) {
      if (taken_++ == 0) link_.unconfirmed_.push_back(id_);
      local_->Send(body.rest());
    } else if (record == Record::kHalfClose) {
      local_->HalfClose();
    } else if (record == Record::kRead) {
      unread_ -= std::min(unread_, body.Varint());
      if (unread_ == 0) local_->Drained();
    }
  }
  void ConfirmRequests() {
    if (taken_ > 0) Write(Record::kTaken, {});
  }

 private:
  static constexpr size_t kShortAnswer = 1 << 10;  // not much longer than an error

  size_t OnMessage(std::string message) override { return Pass(Record::kAnswer, message); }
  void OnBegin(uint64_t size) override { Write(Record::kSize, Head().Varint(size).view()); }
  size_t OnPiece(std::string piece) override { return Pass(Record::kPiece, piece); }
  size_t unsent_bytes() const override { return unread_; }
  // Messages that can wait leave most of the room to those that cannot.
  bool HasRoomFor(size_t bytes) const override {
    return bytes <= kShortAnswer || link_.backlog() <= link_.most_bytes_ / 8;
  }
  void OnDone(const Status& status) override {
    End(Record::kDone, static_cast<char>(status.code()) + status.message());
  }
  void OnSuspended(http::Suspended suspended) override {
    std::string bytes;
    WireWriter writer(&bytes);
    writer.String(suspended.state);
    for (const std::string& message : suspended.messages) writer.String(message);
    End(Record::kSuspended, bytes);
  }

  size_t Pass(Record record, std::string_view bytes) {
    if (bytes.size() > kShortAnswer && link_.backlog() > link_.most_bytes_) {
      OnDone({StatusCode::kUnavailable,
              "cairn: too many answers wait to be passed on; ask a member that has a replica of "
              "this store"});
    }
    Write(record, bytes);
    return unread_ += bytes.size();
  }
  void Write(Record record, std::string_view bytes) {
    if (!ended_) link_.Write(record, id_, Head().Varint(std::exchange(taken_, 0)).view(), bytes);
  }
  void End(Record record, std::string_view bytes) {
    Write(record, bytes);
    ended_ = true;
    link_.ended_.push_back(id_);
    link_.sweep_.Request();
  }

  IncomingCalls& link_;
  const uint64_t id_;
  uint64_t taken_ = 0;   // requests since the last record
  uint64_t unread_ = 0;  // bytes that the client has not taken yet
  bool ended_ = false;
  std::unique_ptr<http::LocalCall> local_;
};

IncomingCalls::IncomingCalls(env::Executor& executor, NodeId from, uint64_t id, SendFrame send,
                             const std::vector<std::string>& metadata, size_t most_bytes,
                             Destination& destination)
    : Link(executor, id, std::move(send)),
      executor_(executor),
      from_(from),
      metadata_(metadata),
      most_bytes_(most_bytes),
      destination_(destination),
      sweep_(executor,
             [this] {
               for (const uint64_t call : std::exchange(ended_, {})) Erase(call);
             }),
      values_(metadata.size()) {}

IncomingCalls::~IncomingCalls() = default;

void IncomingCalls::OnTick() {
  for (const uint64_t call : std::exchange(unconfirmed_, {})) {
    if (const auto found = calls_.find(call); found != calls_.end())
      found->second->ConfirmRequests();
  }
}

void IncomingCalls::OnRecord(Record record, uint64_t call, WireReader& body) {
  if (record == Record::kOpen) return Open(call, body);
  if (record == Record::kNote) {
    const GroupId group(body.Varint());
    return destination_.OnNote(from_, group, body.rest());
  }
  const auto found = calls_.find(call);
  if (found == calls_.end()) return;
  if (record != Record::kCancel) return found->second->OnRecord(record, body);
  Erase(call);
}

// A call's destructor runs handlers, so the tree must be whole by then.
void IncomingCalls::Erase(uint64_t call) {
  const auto found = calls_.find(call);
  if (found == calls_.end()) return;
  const std::unique_ptr<Call> erased = std::move(found->second);
  calls_.erase(found);
}

void IncomingCalls::Open(uint64_t id, WireReader& body) {
  const GroupId group(body.Varint());
  const env::Duration timeout(body.Varint());
  http::CallInfo info;
  if (timeout > env::Duration(0)) info.deadline = executor_.Now() + timeout;
  for (std::string_view* text : {&info.path, &info.peer, &info.common_name, &info.resumed})
    *text = body.String();
  for (std::string& value : values_) value.clear();
  while (!body.rest().empty()) {
    const auto name = std::ranges::find(metadata_, body.String());
    const std::string_view value = body.String();
    if (name != metadata_.end()) values_[static_cast<size_t>(name - metadata_.begin())] = value;
  }
  info.metadata = values_;
  if (!body.ok() || (!calls_.empty() && id <= calls_.rbegin()->first)) return Break();
  calls_.emplace_hint(calls_.end(), id, std::make_unique<Call>(*this, id))
      ->second->Open(group, info);
}

void IncomingCalls::OnBroken() { calls_.clear(); }

}  // namespace cairn::relay
