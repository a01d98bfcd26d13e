#include "src/net/bridge/streams.h"

#include <cstdint>

namespace cairn::bridge {
namespace {

constexpr size_t kMagicBytes = 8;
constexpr size_t kMostHeldBytes = 32 << 20;

std::string Magic(char first, PortKind kind) {
  return first + std::string("CAIRN") + static_cast<char>(kind) + '\n';
}
std::string RequestMagic(PortKind kind) { return Magic('\x8a', kind); }
std::string AnswerMagic(PortKind kind) { return Magic('\x8b', kind); }

Status NotForOwner() { return {StatusCode::kCancelled, "it belongs to a bridge"}; }

}  // namespace

void Socket::Start(env::StreamHandler* handler) {
  if (std::exchange(handler_, handler) == nullptr) stream_->Start(this);
}

void Socket::Send(std::string_view bytes) {
  if (unsent_.empty()) bytes.remove_prefix(stream_->Write({&bytes, 1}));
  unsent_.append(bytes);
}

void Socket::OnWritable() {
  if (!unsent_.empty()) Send(std::exchange(unsent_, {}));
  if (unsent_.empty()) handler_->OnWritable();
}

void Wrapped::Start(env::StreamHandler* handler) {
  handler_ = handler;
  socket_->Start(this);
}

size_t Wrapped::Write(std::span<const std::string_view> pieces) {
  return socket_ != nullptr ? socket_->stream().Write(pieces) : 0;
}

void Wrapped::SetReading(bool on) {
  if (socket_ != nullptr) socket_->stream().SetReading(on);
}

void Wrapped::OnWritable() {
  if (passing_) handler_->OnWritable();
}

// ---- The two ends

void Accepted::OnData(std::string_view bytes) {
  if (passing_) return handler_->OnData(bytes);
  first_.append(bytes);
  const size_t length =
      kMagicBytes + 1 +
      (first_.size() > kMagicBytes ? static_cast<uint8_t>(first_[kMagicBytes]) : 0);
  // A member without disks has no data port, so its peer port leads to those of others.
  const std::string_view magic = std::string_view(first_).substr(0, kMagicBytes);
  const PortKind kind = RequestMagic(PortKind::kData).starts_with(magic) ? PortKind::kData : kind_;
  if (!RequestMagic(kind).starts_with(magic) || first_.size() > length) {
    passing_ = true;
    return handler_->OnData(std::exchange(first_, {}));
  }
  if (first_.size() < length) return;
  const env::Address target{std::exchange(first_, {}).substr(kMagicBytes + 1)};
  if (!answered_ && target.text.empty() && kind == kind_) {
    answered_ = true;
    return socket_->Send(AnswerMagic(kind_));
  }
  // A bridge may lead to an echo, but not to another bridge.
  if (!answered_ || target.text == kEchoTarget) asked_(std::move(socket_), kind, target);
  socket_.reset();
  handler_->OnClosed(NotForOwner());
}

void Accepted::OnClosed(const Status& why) {
  handler_->OnClosed(answered_ && !passing_ ? NotForOwner() : why);
}

Dialled::Dialled(std::unique_ptr<env::Stream> stream, PortKind kind,
                 std::optional<std::string> target)
    : Wrapped(std::move(stream), kind), target_(std::move(target)) {
  passing_ = !target_;
}

void Dialled::OnConnected() {
  if (!target_) return handler_->OnConnected();
  socket_->Send(RequestMagic(kind_) + static_cast<char>(target_->size()) + *target_);
}

void Dialled::OnData(std::string_view bytes) {
  if (passing_) {
    heard_ = true;
    return handler_->OnData(bytes);
  }
  if (!AnswerMagic(kind_).starts_with(first_.append(bytes))) return Abort("it knows no bridges");
  if (first_.size() < kMagicBytes) return;
  passing_ = heard_ = true;
  handler_->OnConnected();
}

void Dialled::OnClosed(const Status& why) {
  ended_ = true;
  handler_->OnClosed(why);
}

void Dialled::Abort(std::string why) {
  socket_.reset();
  OnClosed({StatusCode::kUnavailable, std::move(why)});
}

Echo::Echo(std::unique_ptr<Socket> socket, PortKind kind) : socket_(std::move(socket)) {
  socket_->Start(this);
  socket_->Send(AnswerMagic(kind));
}

void Echo::Tick(int timeout) {
  if (++silent_ticks_ >= timeout) socket_.reset();
}

void Echo::OnData(std::string_view bytes) {
  silent_ticks_ = 0;
  if (socket_->unsent_bytes() + bytes.size() > kRoundBytes) return socket_.reset();
  socket_->Send(bytes);
}

// ---- The middle

Pipe::Pipe(std::unique_ptr<Socket> from, std::unique_ptr<env::Stream> to, PortKind kind,
           size_t& held_bytes)
    : kind_(kind), held_bytes_(held_bytes) {
  sides_[0].socket = std::move(from);
  sides_[1].socket = std::make_unique<Socket>(std::make_unique<Dialled>(std::move(to), kind, ""));
  for (size_t i = 0; i < 2; ++i) {
    sides_[i].pipe = this;
    sides_[i].other = &sides_[1 - i];
    sides_[i].socket->Start(&sides_[i]);
  }
}

void Pipe::Close() {
  for (Side& side : sides_) {
    side.socket.reset();
    side.Count();
  }
}

void Pipe::Tick(int timeout) {
  const bool waits = !joined_ || sides_[0].counted + sides_[1].counted > 0;
  waited_ticks_ = waits ? waited_ticks_ + 1 : 0;
  if (waited_ticks_ >= timeout) Close();
}

void Pipe::Side::Count() {
  pipe->held_bytes_ -= counted;
  counted = socket != nullptr ? socket->unsent_bytes() : 0;
  pipe->held_bytes_ += counted;
}

void Pipe::Side::OnConnected() {
  pipe->joined_ = true;
  OnData(AnswerMagic(pipe->kind_));
}

void Pipe::Side::OnData(std::string_view bytes) {
  if (!pipe->joined_) return pipe->Close();
  if (other->socket == nullptr) return;
  other->socket->Send(bytes);
  other->Count();
  if (other->counted == 0) return;
  if (pipe->held_bytes_ > kMostHeldBytes) return pipe->Close();
  socket->stream().SetReading(false);
}

void Pipe::Side::OnWritable() {
  if (other->socket == nullptr) return pipe->Close();
  Count();
  pipe->waited_ticks_ = 0;
  other->socket->stream().SetReading(true);
}

// The last bytes of a side may say why it has closed, so the other side still gets them.
void Pipe::Side::OnClosed(const Status&) {
  socket.reset();
  Count();
  if (other->counted == 0) pipe->Close();
}

}  // namespace cairn::bridge
