#include "src/net/transport/outgoing.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/base/log.h"
#include "src/net/transport/notice.h"

namespace cairn::transport {
namespace {

// Longer than a dial normally takes. Two members that dial each other at the same moment therefore
// do not mistake each other for restarted.
constexpr env::Duration kLongWithoutAnswer = env::seconds(1);

// How many different reasons the log gives for one outage.
constexpr size_t kMostReasons = 16;

}  // namespace

Outgoing::Outgoing(env::Env env, const Options& options, NodeId peer, Channel channel,
                   std::vector<env::Address> addresses, PeerStats* stats, Owner* owner, Gate* gate)
    : env_(env),
      options_(options),
      peer_(peer),
      channel_(channel),
      max_queue_bytes_(channel == Channel::kControl ? options.max_control_queue_bytes
                                                    : options.max_bulk_queue_bytes),
      addresses_(std::move(addresses)),
      stats_(stats),
      owner_(owner),
      gate_(gate),
      backoff_(options.min_backoff) {
  CHECK(!addresses_.empty(), "a peer has at least one address");
  DialAt(env_.executor.Now());
}

void Outgoing::SetAddresses(std::vector<env::Address> addresses) {
  CHECK(!addresses.empty(), "a peer has at least one address");
  if (addresses == addresses_ || state_ == State::kClosed) return;
  addresses_ = std::move(addresses);
  rotation_.Restart();
  backoff_ = options_.min_backoff;
  if (state_ == State::kWaiting) return DialAt(env_.executor.Now());
  if (std::find(addresses_.begin(), addresses_.end(), dialled_) != addresses_.end()) return;
  Break(Status(StatusCode::kAborted, "the peer has other addresses now"));
}

void Outgoing::OnPeerHeard() {
  const env::Time now = env_.executor.Now();
  const bool dialling = state_ == State::kConnecting || state_ == State::kHandshake;
  if (dialling && !interrupted_ && now - dialled_at_ >= kLongWithoutAnswer) {
    interrupted_ = true;
    Break(Status(StatusCode::kUnavailable, "no answer, and the peer has connected anew"),
          /*expected=*/true);
  } else if (dialling && !interrupted_ && options_.handshake_timeout > kLongWithoutAnswer) {
    // A younger dial may have gone to the peer's last life too.
    timer_.At(dialled_at_ + kLongWithoutAnswer, [this] { OnPeerHeard(); });
  }
  if (state_ != State::kWaiting) return;
  rotation_.Restart();
  DialAt(now);
}

void Outgoing::DialAt(env::Time at) {
  timer_.At(at, [this] { Dial(); });
}

void Outgoing::Dial() {
  state_ = State::kConnecting;
  answer_ = HandshakeReader(HandshakeReader::Kind::kAnswer);
  next_frame_ = 0;
  blocked_ = false;
  timer_.After(options_.handshake_timeout, [this] {
    Break(Status(StatusCode::kDeadlineExceeded, state_ == State::kConnecting
                                                    ? "no connection in time"
                                                    : "no answer to the handshake in time"));
  });
  dialled_ = rotation_.current();
  dialled_at_ = env_.executor.Now();
  stream_ = env_.network.Connect(dialled_);
  stream_->Start(this);
}

void Outgoing::OnConnected() {
  state_ = State::kHandshake;
  Hello hello;
  hello.cluster = options_.cluster;
  hello.from = options_.self;
  hello.to = peer_;
  hello.channel = static_cast<uint8_t>(channel_);
  hello.name = options_.self_name;
  hello.formats = options_.formats;
  hello.urls = options_.self_urls;
  if (gate_ != nullptr) hello.lineage = told_ = gate_->lineage();
  queue_.PushRaw(EncodeHello(hello));
  blocked_ = !queue_.WriteTo(*stream_);
}

void Outgoing::OnData(std::string_view bytes) {
  if (state_ == State::kOpen) {
    return Break(Status(StatusCode::kDataLoss, "the peer sent bytes where it only receives"));
  }
  const auto whole = answer_.Take(&bytes);
  if (!whole.ok()) return Break(whole.status());
  if (!*whole) return;
  Answer answer;
  if (!answer_.DecodeAnswer(&answer)) {
    return Break(Status(StatusCode::kDataLoss, "the answer to the handshake is malformed"));
  }
  if (Status s = CheckAnswer(answer); !s.ok()) {
    const bool removed = answer.verdict == Verdict::kRemovedNode &&
                         answer.cluster == options_.cluster && answer.node == peer_;
    Break(s, /*expected=*/answer.verdict == Verdict::kNoClusterYet);
    if (removed) owner_->OnRemovedByPeer();
    return;
  }
  if (!bytes.empty()) {
    return Break(Status(StatusCode::kDataLoss, "the peer sent bytes where it only receives"));
  }
  state_ = State::kOpen;
  version_ = answer.version;
  theirs_ = answer.lineage;
  peer_is_older_ = answer.highest_format < options_.formats.highest;
  if (peer_is_older_ && options_.on_older_connected) {
    options_.on_older_connected(peer_, answer.highest_format);
  }
  interrupted_ = false;
  open_since_ = env_.executor.Now();
  timer_.Cancel();
  LogOpen();
  owner_->OnOutgoingOpen(channel_);
}

std::string Outgoing::ReasonOf(const Answer& answer) const {
  if (answer.verdict == Verdict::kWrongCluster) {
    return WrongClusterReason(answer.cluster, options_.cluster, options_.advice);
  }
  // This verdict has another reason too, which needs no advice.
  const std::string wrong_node = WrongNodeReason(answer.node, peer_, {.wrong_node = ""});
  if (answer.reason.starts_with(wrong_node)) return wrong_node + options_.advice.wrong_node;
  return answer.reason.empty() ? "no reason given" : answer.reason;
}

Status Outgoing::CheckAnswer(const Answer& answer) const {
  if (answer.verdict != Verdict::kAccepted) {
    return Status(StatusCode::kFailedPrecondition,
                  "refused by the other side: " + ReasonOf(answer));
  }
  if (answer.version < kMinVersion || answer.version > kMaxVersion) {
    return Status(StatusCode::kFailedPrecondition, "the other side chose format version " +
                                                       std::to_string(answer.version) +
                                                       ", which this member does not speak");
  }
  if (answer.cluster != options_.cluster) {
    return Status(StatusCode::kFailedPrecondition, "the other side is of cluster " +
                                                       log::Hex(answer.cluster.value) + ", not " +
                                                       log::Hex(options_.cluster.value));
  }
  if (answer.node != peer_) {
    return Status(
        StatusCode::kFailedPrecondition,
        "the other side is node " + log::Hex(answer.node.value) + ", not " + log::Hex(peer_.value));
  }
  if (const uint32_t agreed = options_.agreed_format(); answer.highest_format < agreed) {
    return Status(StatusCode::kFailedPrecondition,
                  "the other side's program does not speak version " + std::to_string(agreed) +
                      " of the cluster's formats: start a newer program there");
  }
  return gate_ != nullptr && answer.lineage ? gate_->Judge(peer_, *answer.lineage) : OkStatus();
}

void Outgoing::OnWritable() {
  blocked_ = false;
  Flush();
}

void Outgoing::OnClosed(const Status& why) {
  Break(why.ok() ? Status(StatusCode::kUnavailable, "closed by the other side") : why);
}

// Queues a changed lineage ahead of the frame. False: the frame must not be sent.
bool Outgoing::PassGate(FrameClass frame_class, const Frame& frame) {
  if (gate_ == nullptr) return true;
  if (frame_class == FrameClass::kMessage && !gate_->OnSending(frame)) return false;
  if (!theirs_) return true;
  if (Status s = gate_->Judge(peer_, *theirs_); !s.ok()) {
    // The owner must not hear of the break inside its own call.
    timer_.Soon([this, s] { Break(s); });
    return false;
  }
  if (told_ == gate_->lineage()) return true;
  told_ = gate_->lineage();
  Frame news{0, codec::Encode(told_), {}};
  const size_t payload = PayloadBytes(news);
  const FrameHeader header = EncodeFrameHeader(FrameClass::kLineage, news, payload, next_frame_++);
  queue_.PushFrame(header, std::move(news), payload);
  return true;
}

bool Outgoing::Withholds(FrameClass frame_class, const Frame& frame) const {
  return peer_is_older_ && frame_class == FrameClass::kMessage && options_.may_send_to_older &&
         !options_.may_send_to_older(peer_, frame);
}

bool Outgoing::Push(FrameClass frame_class, Frame&& frame) {
  if (IsNotice(frame.kind) && (!open() || version_ < kNoticesVersion)) return false;
  const size_t payload = PayloadBytes(frame);
  const size_t size = payload + kFrameHeaderBytes;
  // A frame larger than the queue is accepted if the queue is empty. Otherwise it could never be
  // sent.
  const bool fits = queue_.bytes() == 0 || queue_.bytes() + size <= max_queue_bytes_;
  if (state_ != State::kOpen || !fits || payload > options_.max_frame_bytes) {
    ++stats_->frames_dropped;
    return false;
  }
  if (!PassGate(frame_class, frame) || Withholds(frame_class, frame)) {
    ++stats_->frames_dropped;
    return true;  // as if lost on the way: a sender that tried again would hold up other frames
  }
  const FrameHeader header = EncodeFrameHeader(frame_class, frame, payload, next_frame_++);
  queue_.PushFrame(header, std::move(frame), payload);
  return true;
}

void Outgoing::Flush() {
  if (stream_ == nullptr || blocked_ || queue_.bytes() == 0) return;
  const size_t bytes_before = queue_.bytes();
  const size_t frames_before = queue_.frames();
  blocked_ = !queue_.WriteTo(*stream_);
  if (state_ != State::kOpen) return;
  stats_->bytes_sent += bytes_before - queue_.bytes();
  stats_->frames_sent += frames_before - queue_.frames();
}

void Outgoing::Break(const Status& why, bool expected) {
  if (state_ == State::kWaiting || state_ == State::kClosed) return;
  // `why` may belong to the stream, which ends here.
  const Status reason = why;
  const bool was_open = state_ == State::kOpen;
  if (was_open) stats_->frames_dropped += queue_.frames();
  queue_.Clear();
  stream_.reset();
  state_ = State::kWaiting;
  if (!expected) LogBroken(reason, was_open);
  stats_->last_error = dialled_.text + ": " + reason.message();
  DialAt(NextDial());
  if (was_open) owner_->OnOutgoingBroken(channel_, reason);
}

void Outgoing::Close() {
  timer_.Cancel();
  if (state_ == State::kOpen) stats_->frames_dropped += queue_.frames();
  queue_.Clear();
  stream_.reset();
  state_ = State::kClosed;
}

env::Time Outgoing::NextDial() {
  const env::Time now = env_.executor.Now();
  // A connection that lasted for a while resets the backoff. One that breaks right away counts as a
  // failed attempt.
  if (open_since_ && now - *open_since_ > options_.max_backoff) backoff_ = options_.min_backoff;
  const bool was_open = open_since_.has_value();
  open_since_.reset();
  if (was_open) {
    // The peer is most likely still at the address that worked. A wrong address may swallow what we
    // send without an error.
    const auto good = std::ranges::find(addresses_, dialled_);
    if (good != addresses_.end()) std::rotate(addresses_.begin(), good, std::next(good));
  } else {
    rotation_.FailOver();
    if (!rotation_.round_ended()) return now;
  }
  rotation_.Restart();
  // Waits between half and all of the backoff, so that members that lost each other at the same
  // time do not dial at the same time.
  const auto half = static_cast<uint64_t>(backoff_.count() / 2);
  const auto wait = static_cast<int64_t>(half + env_.executor.random().Below(half + 1));
  backoff_ = std::min(backoff_ * 2, options_.max_backoff);
  return now + env::Duration(wait);
}

void Outgoing::LogOpen() {
  if (channel_ != Channel::kControl) return;
  // The end of an outage has the level of its beginning.
  const bool warned = !told_reasons_.empty();
  if (std::exchange(has_been_open_, true) && !warned) return;
  told_reasons_.clear();
  log::Write(warned ? log::Level::kWarn : log::Level::kInfo, "connected to a peer",
             {{"peer", peer_}, {"address", dialled_.text}});
}

void Outgoing::LogBroken(const Status& why, bool was_open) {
  if (channel_ != Channel::kControl || told_reasons_.size() >= kMostReasons) return;
  std::string reason = dialled_.text + ": " + why.message();
  if (std::ranges::count(told_reasons_, reason) > 0) return;
  const env::Time now = env_.executor.Now();
  if (was_open) {
    const auto left_out = lost_limit_.Allow(now);
    if (!left_out) return;
    log::Warn("lost the connection to a peer", {{"peer", peer_},
                                                {"address", dialled_.text},
                                                {"error", why.message()},
                                                {"left-out", *left_out}});
  } else {
    if (now < quiet_until_) return;
    log::Warn("cannot connect to a peer",
              {{"peer", peer_}, {"address", dialled_.text}, {"error", why.message()}});
  }
  quiet_until_ = now + env::LogLimit::kInterval;
  told_reasons_.push_back(std::move(reason));
}

}  // namespace cairn::transport
