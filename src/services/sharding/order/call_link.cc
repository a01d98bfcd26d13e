#include "src/services/sharding/order/call_link.h"

#include <algorithm>
#include <utility>

#include "src/base/fixed_words.h"

namespace cairn::sharding {
namespace {

// So that empty messages count too.
constexpr size_t kMessageOverhead = 16;

}  // namespace

// Members of different releases exchange these numbers, up to this one. Later reasons are
// read from their fixed words.
static_assert(static_cast<int>(Reason::kCorrupt) == 50);

Status ReadStatus(WireReader& body) {
  const auto code = std::min(static_cast<StatusCode>(body.U8()), StatusCode::kUnauthenticated);
  const auto reason = static_cast<Reason>(body.U8());
  const bool unknown = body.U8() != 0;
  Status status = WithReason(
      {code, reason <= Reason::kCorrupt ? reason : Reason::kOther, std::string(body.rest())});
  return unknown ? Status::OutcomeUnknown(std::move(status)) : status;
}

Status AnswerLost() {
  return Status::OutcomeUnknown(
      {StatusCode::kUnavailable, Reason::kConnectionLost,
       "lost the connection to the member that has this part of the store"});
}

CallLink::CallLink(env::Executor& executor, NodeId peer, uint64_t id, SendFrame send)
    : Link(executor, id, std::move(send)),
      peer_(peer),
      confirm_(executor, [this] { ConfirmMessages(); }) {}

CallLink::~CallLink() {
  for (const auto& [id, stream] : streams_) {
    stream->link_ = nullptr;
    *stream->handle_ = nullptr;
  }
}

void CallLink::WriteStatus(relay::Record kind, uint64_t call, const Status& status) {
  const char head[] = {static_cast<char>(status.code()), static_cast<char>(status.reason()),
                       static_cast<char>(status.outcome_unknown())};
  Write(kind, call, {head, sizeof head}, status.message());
}

void CallLink::OnStreamRecord(relay::Record kind, uint64_t call, WireReader& body) {
  if (const auto found = streams_.find(call); found != streams_.end())
    found->second->OnRecord(kind, body);
}

void CallLink::EndStreams() {
  while (!streams_.empty()) streams_.begin()->second->End(AnswerLost());
}

void CallLink::ConfirmMessages() {
  for (const uint64_t id : std::exchange(owing_, {})) {
    if (const auto found = streams_.find(id); found != streams_.end()) found->second->Confirm();
  }
}

StreamEnd::~StreamEnd() {
  on_ended_ = nullptr;
  Finish({StatusCode::kCancelled, "the other end has left the stream"});
}

void StreamEnd::Attach(CallLink& link, uint64_t id) {
  link_ = &link;
  id_ = id;
  link.streams_[id] = this;
  for (const std::string& message : std::exchange(early_, {}))
    link.Write(record::kMessage, id, message);
}

void StreamEnd::Send(std::string_view message) {
  if (ended()) return;
  unread_ += message.size() + kMessageOverhead;
  if (link_ != nullptr) return link_->Write(record::kMessage, id_, message);
  early_.emplace_back(message);
}

void StreamEnd::Hold(bool held) {
  held_ = held;
  Confirm();
}

void StreamEnd::Confirm() {
  if (held_ || owed_ == 0 || link_ == nullptr) return;
  link_->Write(record::kRead, id_, relay::Head().Varint(std::exchange(owed_, 0)).view());
}

void StreamEnd::Finish(const Status& status) {
  if (link_ != nullptr) link_->WriteStatus(record::kFinish, id_, status);
  Detach();
}

void StreamEnd::End(const Status& status) {
  Detach();
  if (receiver_ != nullptr) receiver_->OnEnd(status);
}

void StreamEnd::Detach() {
  if (std::exchange(*handle_, nullptr) == nullptr) return;
  if (link_ != nullptr) std::exchange(link_, nullptr)->streams_.erase(id_);
  if (on_ended_) on_ended_();
}

void StreamEnd::OnRecord(relay::Record kind, WireReader& body) {
  if (kind == record::kFinish) return End(ReadStatus(body));
  if (kind == record::kMessage) {
    if (owed_ == 0) link_->owing_.push_back(id_);
    owed_ += body.rest().size() + kMessageOverhead;
    link_->confirm_.Request();
    return receiver_->OnMessage(body.rest());
  }
  if (kind != record::kRead || unread_ == 0) return;
  unread_ -= std::min<uint64_t>(unread_, body.Varint());
  if (unread_ == 0) receiver_->OnDrained();
}

}  // namespace cairn::sharding
