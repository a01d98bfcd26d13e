#include "src/net/relay/incoming_calls.h"

#include <algorithm>
#include <utility>

namespace cairn::relay {
namespace {

// The client's own window is unknown here. This much keeps a link within a data center busy.
constexpr size_t kRelayWindow = 256 << 10;

}  // namespace

// A connection at the other member. Its calls own it together.
class IncomingCalls::Client final : public http::Room::Client {
 public:
  Client(IncomingCalls& link, std::string_view address)
      : http::Room::Client(&link.room_), peer(address), link_(link) {}
  ~Client() override { link_.clients_.erase(peer); }

  const std::string peer;
  size_t unread = 0;

 private:
  size_t HeldBytes() const override { return unread; }
  void Wake(uint64_t call) override;
  void EndStalledLater(uint64_t call, env::Duration time) override;

  IncomingCalls& link_;
};

class IncomingCalls::Call final : public http::FollowingReceiver {
 public:
  Call(IncomingCalls& link, uint64_t id, std::string_view peer)
      : link_(link), id_(id), client_(link.ClientAt(peer)) {}
  ~Call() override {
    local_.reset();
    SetUnread(0);
    client_->Forget(id_);
  }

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
      SetUnread(unread_ - std::min(unread_, body.Varint()));
      Wake();
    }
  }
  // The call may go on before the client has taken everything, so that the link does not run empty.
  void Wake() {
    if (ended_) return;
    if (last_byte_.empty()) return local_->Drained();
    if (unread_ > 0) return;
    Write(Record::kPiece, std::exchange(last_byte_, {}));
    OnDone(OkStatus());
  }
  void EndIfStalled(env::Duration time) {
    if (ended_ || unread_ == 0 || link_.executor_.Now() - progress_ < time) return;
    link_.options_.memory.CountRefusal();
    OnDone(http::ClientHasStalled());
  }
  const std::string& peer() const { return client_->peer; }
  void ConfirmRequests() {
    if (taken_ > 0) Write(Record::kTaken, {});
  }

 private:
  // Only a stream can send before its handler has been made.
  bool streaming() const { return local_ == nullptr || local_->streaming(); }

  bool HasRoom(size_t bytes) override {
    return client_->AskToSend(id_, {unread_, kRelayWindow, streaming()}, bytes) ==
           http::Room::Verdict::kGo;
  }
  bool Reserve(size_t bytes) override { return client_->AskToReserve(id_, bytes); }
  size_t OnMessage(std::string message) override {
    const bool at_risk = !streaming() || unread_ > http::kSmallMessage;
    if (at_risk && !ended_ && client_->Refuses(unread_ + message.size()))
      OnDone(http::NoRoomForAnswer(/*wrote=*/true));
    if (streaming() || message.size() <= http::kSmallMessage) return Pass(Record::kAnswer, message);
    OnBegin(message.size());
    return OnPiece(std::move(message));
  }
  void OnBegin(uint64_t size) override {
    left_ = size;
    Write(Record::kSize, Head().Varint(size).view());
  }
  // The other end reports nothing of a call that is complete. So the last byte waits until the client
  // has taken the rest. Otherwise finished answers could pile up there.
  size_t OnPiece(std::string piece) override {
    left_ -= piece.size();
    if (left_ == 0 && unread_ + piece.size() > http::kSmallMessage) {
      last_byte_ = piece.back();
      piece.pop_back();
    }
    return Pass(Record::kPiece, piece);
  }
  size_t unsent_bytes() const override { return unread_; }
  void OnDone(const Status& status) override {
    client_->Forget(id_);
    if (status.ok() && !last_byte_.empty()) return;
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
    Write(record, bytes);
    SetUnread(unread_ + bytes.size());
    return unread_;
  }
  void SetUnread(uint64_t bytes) {
    if (unread_ == 0 || bytes < unread_) progress_ = link_.executor_.Now();
    if (bytes < unread_) link_.room_.OnFreed();
    const uint64_t change = bytes - std::exchange(unread_, bytes);
    client_->unread += change;
    link_.unread_ += change;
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
  const std::shared_ptr<Client> client_;
  uint64_t taken_ = 0;     // requests since the last record
  uint64_t unread_ = 0;    // bytes that the client has not taken yet
  env::Time progress_;     // when it last took some, or when the first were sent
  uint64_t left_ = 0;      // of an answer in pieces
  std::string last_byte_;  // of that, while it is held back
  bool ended_ = false;
  std::unique_ptr<http::LocalCall> local_;
};

void IncomingCalls::Client::Wake(uint64_t call) { link_.Later(call, &Call::Wake); }

void IncomingCalls::Client::EndStalledLater(uint64_t call, env::Duration time) {
  link_.Later(call, [own = peer, time](Call& each) {
    if (each.peer() == own) each.EndIfStalled(time);
  });
}

IncomingCalls::IncomingCalls(env::Executor& executor, NodeId from, uint64_t id, SendFrame send,
                             const http::Options& options, Destination& destination, size_t parts)
    : Link(executor, id, std::move(send)),
      executor_(executor),
      from_(from),
      options_(options),
      destination_(destination),
      parts_(parts),
      sweep_(executor,
             [this] {
               for (const uint64_t call : std::exchange(ended_, {})) Erase(call);
             }),
      values_(metadata_.size()),
      room_(
          executor, options.memory, [this] { return AnswerUsage(); },
          [this](env::Duration time) {
            Later(http::Room::kAllCalls, [time](Call& call) { call.EndIfStalled(time); });
          }) {}

IncomingCalls::~IncomingCalls() = default;

// A link gets as much as one connection. The answers of calls that have ended are only in the backlog.
http::Room::Usage IncomingCalls::AnswerUsage() const {
  const size_t limit = (options_.connection_budget_bytes + options_.memory.credit() / 2) / parts_;
  return {.unsent = std::max<size_t>(unread_, backlog()), .limit = limit, .client_limit = limit};
}

std::shared_ptr<IncomingCalls::Client> IncomingCalls::ClientAt(std::string_view peer) {
  if (const auto found = clients_.find(peer); found != clients_.end()) return found->second.lock();
  auto client = std::make_shared<Client>(*this, peer);
  clients_.emplace(peer, client);
  return client;
}

void IncomingCalls::Later(uint64_t call, std::function<void(Call&)> step) {
  executor_.Post(lifetime_.Guard([this, call, then = std::move(step)] {
    if (call == http::Room::kAllCalls) {
      for (const auto& [id, each] : calls_) then(*each);
    } else if (const auto found = calls_.find(call); found != calls_.end()) {
      then(*found->second);
    }
  }));
}

void IncomingCalls::ConfirmRequests() {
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
  if (timeout > env::Duration(0)) info.deadline = TimeBase(executor_) + timeout;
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
  calls_.emplace_hint(calls_.end(), id, std::make_unique<Call>(*this, id, info.peer))
      ->second->Open(group, info);
}

void IncomingCalls::OnBroken() { calls_.clear(); }

}  // namespace cairn::relay
