#include "src/objects/chain/channel.h"

#include <utility>

#include "src/store/auth/login/digest.h"

namespace cairn::objects {
namespace {

// Only a peer that asks without reading the answers gets this far.
constexpr size_t kMaxUnsentTextBytes = 16 << 20;

Status BadFrame(const std::string& peer) {
  return {StatusCode::kInvalidArgument, peer + " does not follow the data port's protocol"};
}

Status OtherKey(const std::string& peer) {
  return {StatusCode::kUnauthenticated,
          peer + " belongs to another cluster or store, or has another secret"};
}

}  // namespace

Channel::Channel(Port& port, Handler& handler, const env::Address& address)
    : Channel(port, handler, port.bridges->Connect(address), address.text, FrameType::kChallenge) {}

Channel::Channel(Port& port, Handler& handler, std::unique_ptr<env::Stream> accepted)
    : Channel(port, handler, std::move(accepted), "", FrameType::kHello) {
  peer_ = stream_->PeerName();
}

Channel::Channel(Port& port, Handler& handler, std::unique_ptr<env::Stream> stream,
                 std::string peer, FrameType expected)
    : port_(port),
      handler_(handler),
      stream_(std::move(stream)),
      peer_(std::move(peer)),
      expected_(expected),
      flush_(port.executor, [this] { Flush(); }) {
  stream_->Start(this);
}

void Channel::Close() {
  stream_.reset();
  output_.Clear();
}

void Channel::End(const Status& why) {
  Close();
  handler_.OnEnd(why);
}

void Channel::OnClosed(const Status& why) {
  // A client leaves without a word if it dislikes the server's proof.
  if (why.ok() && expected_ == FrameType::kProof) {
    return End({StatusCode::kUnauthenticated,
                peer_ + " left without a proof; it may belong to another cluster or store"});
  }
  End({StatusCode::kUnavailable, why.ok() ? peer_ + " closed the connection" : why.message()});
}

// ---- Handshake ----

std::string Channel::NewNonce() {
  std::string nonce(kNonceBytes, '\0');
  port_.executor.FillSecret(nonce);
  return nonce;
}

void Channel::Greet(FrameType type, std::string_view fields) {
  AppendFrame(type, 0, fields, 0, &greeting_);
  flush_.Request();
}

void Channel::OnConnected() {
  client_nonce_ = NewNonce();
  Greet(FrameType::kHello, EncodeFields(kPortVersion, client_nonce_));
}

Status Channel::Shake(std::string_view fields) {
  const PortKey& key = port_.key;
  if (key.secret.empty()) return {StatusCode::kUnavailable, "the data port has no secret yet"};
  const auto proof_of = [&](Prover who) { return Proof(key, who, client_nonce_, server_nonce_); };
  uint32_t version = 0;
  std::string proof;
  if (expected_ == FrameType::kHello) {
    if (!DecodeFields(fields, &version, &client_nonce_)) return BadFrame(peer_);
    server_nonce_ = NewNonce();
    if (version == kPortVersion) proof = proof_of(Prover::kServer);
    Greet(FrameType::kChallenge, EncodeFields(kPortVersion, server_nonce_, proof));
    expected_ = FrameType::kProof;
    return OkStatus();
  }
  if (expected_ == FrameType::kChallenge) {
    if (!DecodeFields(fields, &version, &server_nonce_, &proof)) return BadFrame(peer_);
    if (version != kPortVersion) {
      return {StatusCode::kUnauthenticated,
              peer_ + " speaks version " + std::to_string(version) + " of the data port"};
    }
    if (!auth::SameSecret(proof, proof_of(Prover::kServer))) return OtherKey(peer_);
    Greet(FrameType::kProof, EncodeFields(proof_of(Prover::kClient)));
  } else {
    if (!DecodeFields(fields, &proof)) return BadFrame(peer_);
    if (!auth::SameSecret(proof, proof_of(Prover::kClient))) return OtherKey(peer_);
  }
  expected_ = FrameType{};
  proved_.cluster = key.cluster;
  proved_.store = key.store;
  handler_.OnTrusted();
  return OkStatus();
}

// ---- Input ----

void Channel::OnData(std::string_view bytes) {
  received_ = true;
  Consume(bytes);
}

void Channel::Resume() {
  if (closed()) return;
  paused_ = false;
  Consume(std::exchange(unread_, {}));
  if (!closed() && !paused_) stream_->SetReading(true);
}

void Channel::IgnoreInput() {
  ignoring_ = true;
  paused_ = false;
  frame_.clear();
  blocks_ = {};
  missing_ = {};
  unread_ = std::string();
  if (!closed()) stream_->SetReading(true);
}

void Channel::Consume(std::string_view bytes) {
  while (!closed() && !ignoring_) {
    if (paused_) {
      unread_.append(bytes);
      return stream_->SetReading(false);
    }
    if (!has_fields_) {
      if (!ReadFields(bytes)) return;
      has_fields_ = true;
      paused_ = head_.blocks > 0 && !handler_.OnBlocksAhead(head_);
    } else {
      if (!ReadBlocks(bytes)) return;
      Dispatch();
    }
  }
}

bool Channel::ReadFields(std::string_view& bytes) {
  if (!framing::Gather(frame_, kFrameHeadBytes, bytes)) return false;
  head_ = ParseFrameHead(frame_);
  const bool allowed =
      trusted()
          ? head_.field_bytes <= kMaxFieldBytes && head_.blocks <= kMaxFrameBlocks
          : head_.field_bytes <= kMaxHandshakeBytes && head_.blocks == 0 && head_.type == expected_;
  if (allowed && !framing::Gather(frame_, kFrameHeadBytes + head_.field_bytes, bytes)) return false;
  if (allowed && HasRightChecksum(frame_)) return true;
  End(BadFrame(peer_));
  return false;
}

bool Channel::ReadBlocks(std::string_view& bytes) {
  if (head_.blocks == 0) return true;
  if (bytes.empty()) return false;
  if (missing_.empty()) {
    blocks_ = AllocateBlocks(head_.blocks);
    missing_ = blocks_.memory;
  }
  return framing::Fill(missing_, bytes);
}

void Channel::Dispatch() {
  const std::string_view fields = std::string_view(frame_).substr(kFrameHeadBytes);
  Status status;
  if (!trusted()) {
    status = Shake(fields);
  } else if (proved_.cluster != port_.key.cluster || proved_.store != port_.key.store) {
    status = OtherKey(peer_);
  } else if (!Deliver(fields)) {
    status = BadFrame(peer_);
  }
  const bool was_large = frame_.size() > kBlockBytes;
  frame_.clear();
  if (was_large) frame_.shrink_to_fit();
  has_fields_ = false;
  if (!status.ok() && !closed()) End(status);
}

bool Channel::Deliver(std::string_view fields) {
  if (head_.type == FrameType::kMore) {
    joined_.append(fields);
    return head_.blocks == 0 && joined_.size() <= kMaxMessageBytes;
  }
  if (joined_.empty()) return handler_.OnFrame(head_, fields, std::move(blocks_.bytes));
  std::string whole;
  whole.swap(joined_);
  return handler_.OnFrame(head_, whole.append(fields), std::move(blocks_.bytes));
}

// ---- Output ----

void Channel::Send(FrameType type, uint32_t call, std::string_view fields, SharedBytes blocks,
                   Budget::Loan loan) {
  if (closed()) return;
  for (; fields.size() > kMaxFieldBytes; fields.remove_prefix(kMaxFieldBytes))
    Send(FrameType::kMore, call, fields.substr(0, kMaxFieldBytes));
  const uint32_t count = BlocksIn(blocks.size());
  output_.AddText([&](std::string* text) { AppendFrame(type, call, fields, count, text); });
  output_.AddData(std::move(blocks), std::move(loan));
  flush_.Request();
}

void Channel::OnWritable() {
  writable_ = true;
  flush_.Request();
}

void Channel::Flush() {
  if (closed()) return;
  if (output_.text_bytes() > kMaxUnsentTextBytes) {
    return End({StatusCode::kUnavailable, peer_ + " does not read"});
  }
  const size_t before = greeting_.size() + output_.bytes(), blocks_before = output_.data_bytes();
  if (const std::string_view greeting = greeting_; writable_ && !greeting.empty()) {
    greeting_.erase(0, stream_->Write({&greeting, 1}));
    writable_ = greeting_.empty();
  }
  if (writable_ && trusted()) writable_ = output_.WriteTo(*stream_);
  sent_ = sent_ || greeting_.size() + output_.bytes() < before;
  if (output_.data_bytes() < blocks_before) handler_.OnBlocksSent();
}

}  // namespace cairn::objects
