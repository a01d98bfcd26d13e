#include "src/objects/chain/channel.h"

#include <algorithm>
#include <utility>

#include "src/objects/chain/authority.h"
#include "src/objects/chain/roster.h"
#include "src/store/auth/login/digest.h"

namespace cairn::objects {
namespace {

// Only a peer that asks without reading the answers gets this far.
constexpr size_t kMaxUnsentTextBytes = 16 << 20;
constexpr size_t kSignatureBytes = 16;
// A shorter rest of a frame is copied, so that one read also brings the frames after it.
constexpr size_t kLeastDirectBytes = 32 << 10;

Status BadFrame(const std::string& peer) {
  return {StatusCode::kInvalidArgument, peer + " does not follow the data port's protocol"};
}

Status OtherKey(const std::string& peer) {
  return {StatusCode::kUnauthenticated,
          peer + " belongs to another cluster or store, or has another secret"};
}

Status TokenHasEnded(const std::string& peer) {
  return {StatusCode::kUnauthenticated, peer + " has a token that was revoked or retired"};
}

// 0, which no token has, if the nonce lacks an id.
uint64_t IdInNonce(std::string_view nonce) {
  uint64_t id = 0;
  return nonce.size() > kNonceBytes && DecodeFields(nonce.substr(kNonceBytes), &id) ? id : 0;
}

}  // namespace

Channel::Channel(Port& port, Handler& handler, const env::Address& address)
    : Channel(port, handler, port.bridges->Connect(address), address.text, FrameType::kChallenge) {}

Channel::Channel(Port& port, Handler& handler, std::unique_ptr<env::Stream> accepted)
    : Channel(port, handler, std::move(accepted), "", FrameType::kHello) {
  who_.address = stream_->PeerName();
}

Channel::Channel(Port& port, Handler& handler, std::unique_ptr<env::Stream> stream,
                 std::string peer, FrameType expected)
    : port_(port),
      handler_(handler),
      stream_(std::move(stream)),
      is_client_(expected == FrameType::kChallenge),
      who_{std::move(peer)},
      expected_(expected),
      flush_(port.executor, [this] { Flush(); }) {
  stream_->Start(this);
}

void Channel::Close() {
  stream_.reset();
  output_.Clear();
  early_.clear();
}

void Channel::End(const Status& why) {
  Close();
  handler_.OnEnd(why);
}

void Channel::EndForBadFrame() {
  if (!closed()) End(BadFrame(peer()));
}

void Channel::OnClosed(const Status& why) {
  // A client leaves without a word if it dislikes the server's proof.
  if (why.ok() && expected_ == FrameType::kProof) {
    if (proved_.secret.empty()) return End(TokenHasEnded(peer()));
    return End(
        {StatusCode::kUnauthenticated,
         peer() + " left without authenticating; it may belong to another cluster or store"});
  }
  End({StatusCode::kUnavailable, why.ok() ? peer() + " closed the connection" : why.message()});
}

// ---- Handshake ----

std::string Channel::NewNonce() {
  std::string nonce(kNonceBytes, '\0');
  port_.executor.FillSecret(nonce);
  return nonce + EncodeFields(port_.key.token);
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
  if (port_.key.secret.empty())
    return {StatusCode::kUnavailable, "the data port has no secret yet"};
  if (expected_ == FrameType::kProof) {
    std::string proof;
    if (!DecodeFields(fields, &proof)) return BadFrame(peer());
    if (proved_.secret.empty()) return TokenHasEnded(peer());
    if (!auth::SameSecret(proof, Proof(proved_, Prover::kClient, client_nonce_, server_nonce_)))
      return OtherKey(peer());
    Trust();
    return OkStatus();
  }
  const bool decoded = is_client_
                           ? DecodeFields(fields, &peer_version_, &server_nonce_, &server_proof_)
                           : DecodeFields(fields, &peer_version_, &client_nonce_);
  if (!decoded) return BadFrame(peer());
  peer_id_ = IdInNonce(is_client_ ? server_nonce_ : client_nonce_);
  const auto go_on = [this] { return is_client_ ? Prove() : Challenge(); };
  // A client need not know its server's kind.
  if (port_.authority == nullptr || !MayBeNewer(port_, peer_id_) ||
      (is_client_ && !SecretWith(port_, peer_id_).empty())) {
    return go_on();
  }
  Pause();
  port_.authority->AwaitRoster(lifetime_.Guard([this, go_on](const Status& renewed) {
    if (closed()) return;
    const Status status =
        renewed.ok() ? go_on() : Status(StatusCode::kUnavailable, renewed.message());
    status.ok() ? Resume() : End(status);
  }));
  return OkStatus();
}

void Channel::ChooseSecret() {
  checked_roster_ = RosterVersion(port_);
  proved_ = {port_.key.cluster, port_.key.store,
             Identify(port_, peer_id_, &who_) ? SecretWith(port_, peer_id_) : ""};
}

Status Channel::Challenge() {
  server_nonce_ = NewNonce();
  ChooseSecret();
  if (peer_version_ == kPortVersion && !proved_.secret.empty())
    server_proof_ = Proof(proved_, Prover::kServer, client_nonce_, server_nonce_);
  Greet(FrameType::kChallenge, EncodeFields(kPortVersion, server_nonce_, server_proof_));
  expected_ = FrameType::kProof;
  return OkStatus();
}

Status Channel::Prove() {
  if (peer_version_ != kPortVersion) {
    return {StatusCode::kUnauthenticated,
            peer() + " speaks version " + std::to_string(peer_version_) + " of the data port"};
  }
  if (server_proof_.empty()) {
    return {StatusCode::kUnauthenticated,
            peer() + " refuses this token: it was revoked or retired, or is from before a restore"};
  }
  ChooseSecret();
  if (proved_.secret.empty() ||
      !auth::SameSecret(server_proof_,
                        Proof(proved_, Prover::kServer, client_nonce_, server_nonce_)))
    return OtherKey(peer());
  const auto is_for_store = [](const EarlyFrame& frame) {
    return frame.type >= FrameType::kVisit && frame.type <= FrameType::kPermit;
  };
  if (who_.token != 0 && std::ranges::any_of(early_, is_for_store))
    return {StatusCode::kUnavailable, peer() + " is not a member"};
  Greet(FrameType::kProof,
        EncodeFields(Proof(proved_, Prover::kClient, client_nonce_, server_nonce_)));
  Trust();
  return OkStatus();
}

void Channel::Trust() {
  expected_ = FrameType{};
  signing_key_ =
      auth::View(auth::HmacSha256(proved_.secret, "cairn calls" + client_nonce_ + server_nonce_));
  for (EarlyFrame& frame : std::exchange(early_, {}))
    Send(frame.type, frame.call, frame.fields, std::move(frame.blocks), std::move(frame.loan));
  handler_.OnTrusted();
}

// Before anything passes in either direction.
Status Channel::CheckPeer() {
  if (proved_.cluster != port_.key.cluster || proved_.store != port_.key.store)
    return OtherKey(peer());
  if (std::exchange(checked_roster_, RosterVersion(port_)) == RosterVersion(port_))
    return OkStatus();
  // Whoever has stolen the earlier secret may be at the other end. A member just connects again.
  if (peer_id_ == kMemberId && proved_.secret != SecretWith(port_, kMemberId))
    return {StatusCode::kUnavailable, "the members have replaced their secret"};
  return Identify(port_, peer_id_, &who_) ? OkStatus() : TokenHasEnded(peer());
}

// A node that is called could pass the handshake on to a third, even with TLS. Without signatures, it
// would then have its caller's rights there. Appends need none, since Open names the disk.
bool Channel::IsSigned(FrameType type) const {
  return !signing_key_.empty() && type != FrameType::kMore && type != FrameType::kAppend;
}

std::string Channel::NextSignature(FrameType type, uint32_t call, std::string_view fields) {
  const auth::Digest digest = auth::HmacSha256(
      signing_key_, EncodeFields(++signed_, static_cast<uint32_t>(type), call).append(fields));
  return {digest.data(), kSignatureBytes};
}

// ---- Input ----

void Channel::OnData(std::string_view bytes) {
  received_ = true;
  Consume(bytes);
}

std::span<char> Channel::NextBuffer() {
  if (!has_fields_ || paused_ || ignoring_ || missing_.size() < kLeastDirectBytes) return {};
  return missing_;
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
  End(BadFrame(peer()));
  return false;
}

bool Channel::ReadBlocks(std::string_view& bytes) {
  if (head_.blocks == 0) return true;
  if (bytes.empty()) return false;
  if (missing_.empty()) {
    blocks_ = AllocateBlocks(head_.blocks);
    missing_ = blocks_.memory;
  }
  if (bytes.data() != missing_.data()) return framing::Fill(missing_, bytes);
  missing_ = missing_.subspan(std::exchange(bytes, {}).size());
  return missing_.empty();
}

void Channel::Dispatch() {
  const std::string_view fields = std::string_view(frame_).substr(kFrameHeadBytes);
  Status status;
  if (!trusted()) {
    status = Shake(fields);
  } else if (status = CheckPeer(); status.ok() && !Deliver(fields)) {
    status = BadFrame(peer());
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
  std::string whole;
  whole.swap(joined_);
  if (!whole.empty()) fields = whole.append(fields);
  if (!is_client_ && IsSigned(head_.type)) {
    const std::string_view signature =
        fields.substr(fields.size() - std::min(fields.size(), kSignatureBytes));
    fields.remove_suffix(signature.size());
    if (!auth::SameSecret(signature, NextSignature(head_.type, head_.call, fields))) return false;
  }
  return handler_.OnFrame(head_, fields, std::move(blocks_.bytes));
}

// ---- Output ----

void Channel::Send(FrameType type, uint32_t call, std::string_view fields, SharedBytes blocks,
                   Budget::Loan loan) {
  if (closed()) return;
  if (!trusted())
    return early_.push_back({type, call, std::string(fields), std::move(blocks), std::move(loan)});
  std::string whole;
  if (is_client_ && IsSigned(type))
    fields = whole.append(fields).append(NextSignature(type, call, fields));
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
  if (Status s = trusted() ? CheckPeer() : OkStatus(); !s.ok()) return End(s);
  if (output_.text_bytes() > kMaxUnsentTextBytes) {
    return End({StatusCode::kUnavailable, peer() + " does not read"});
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
