#include "src/net/transport/transport.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <utility>

#include "src/base/check.h"
#include "src/base/log.h"
#include "src/env/log_limit.h"
#include "src/env/timer.h"
#include "src/net/transport/incoming.h"
#include "src/net/transport/introduction_client.h"
#include "src/net/transport/peer.h"
#include "src/net/transport/wire.h"

namespace cairn::transport {
namespace {

// Limits accepted connections that have not sent a hello. More can only come from strangers or an
// attack.
constexpr size_t kMaxPending = 64;

class TransportImpl final : public Transport, private Incoming::Owner {
 public:
  TransportImpl(env::Env env, Options options, Receiver* receiver, Gate* gate,
                std::function<std::string(const Applicant&)> answer_applicant)
      : env_(env),
        options_(std::move(options)),
        receiver_(receiver),
        gate_(gate),
        answer_applicant_(std::move(answer_applicant)),
        flush_(env.executor, [this] { Flush(); }),
        bury_(env.executor, [this] { dead_incoming_.clear(), dead_peers_.clear(); }) {}

  Status Listen() {
    for (const env::Address& address : options_.listen) {
      auto listener = env_.network.Listen(
          address, [this](std::unique_ptr<env::Stream> stream) { OnAccept(std::move(stream)); });
      if (!listener.ok()) return listener.status();
      listeners_.push_back(*std::move(listener));
    }
    ping_timer_.Every(options_.ping_interval, [this] { PingPeers(); });
    return OkStatus();
  }

  bool Send(NodeId to, Channel channel, Frame frame) override { return Offer(to, channel, frame); }
  bool Offer(NodeId to, Channel channel, Frame& frame) override {
    const auto peer = peers_.find(to);
    if (peer == peers_.end() || !peer->second->Send(channel, std::move(frame))) return false;
    flush_.Request();
    return true;
  }

  void Flush() override {
    for (auto& [id, peer] : peers_) peer->Flush();
  }

  void AddPeer(NodeId id, std::vector<env::Address> addresses) override {
    CHECK(id != options_.self && id != kNobody, "a member is no peer of itself");
    if (peers_.contains(id)) return UpdatePeer(id, std::move(addresses));
    peers_[id] = std::make_unique<Peer>(env_, options_, id, std::move(addresses), receiver_, gate_);
  }

  void UpdatePeer(NodeId id, std::vector<env::Address> addresses) override {
    const auto peer = peers_.find(id);
    CHECK(peer != peers_.end(), "the peer was added before");
    peer->second->SetAddresses(addresses);
  }

  void RemovePeer(NodeId id) override {
    const auto peer = peers_.find(id);
    if (peer == peers_.end()) return;
    peer->second->Close();
    dead_peers_.push_back(std::move(peer->second));
    peers_.erase(peer);
    bury_.Request();
  }

  std::vector<PeerStats> stats() const override {
    std::vector<PeerStats> all;
    all.reserve(peers_.size());
    for (const auto& [id, peer] : peers_) all.push_back(peer->stats());
    return all;
  }

  std::vector<env::Address> BoundTo() const override {
    std::vector<env::Address> all;
    all.reserve(listeners_.size());
    for (const auto& listener : listeners_) all.push_back(listener->BoundTo());
    return all;
  }

  void SetCluster(ClusterId cluster) override { options_.cluster = cluster; }

 private:
  void OnAccept(std::unique_ptr<env::Stream> stream) {
    if (pending_.size() == kMaxPending) {
      LogIncoming(Log::kCrowded, *pending_.front(),
                  "too many connections wait for their handshake");
      pending_.front()->Close();
      Bury(std::move(pending_.front()));
      pending_.erase(pending_.begin());
    }
    pending_.push_back(std::make_unique<Incoming>(env_.executor, options_, std::move(stream),
                                                  static_cast<Incoming::Owner*>(this)));
    pending_.back()->Start();
  }

  bool OnHello(Incoming& from, const Hello& hello) override {
    if (hello.channel == kIntroductionChannel && options_.introduction) {
      return Introduce(from, hello);
    }
    std::unique_ptr<Incoming> incoming = TakePending(from);
    CHECK(incoming != nullptr);
    Answer answer;
    answer.cluster = options_.cluster;
    answer.node = options_.self;
    Judge(hello, &answer);
    if (answer.verdict != Verdict::kAccepted) {
      from.Refuse(answer);
      from.Close();
      // Only the other side can tell whether it has a wrong address, or an old one. It logs that.
      const bool quiet =
          answer.verdict == Verdict::kWrongNode || answer.verdict == Verdict::kNoClusterYet;
      if (hello.channel != kIntroductionChannel && !quiet) {
        LogRefusal(from, hello, answer);
      }
      Bury(std::move(incoming));
      return false;
    }
    Peer& peer = *peers_.at(hello.from);
    from.Accept(hello, peer.mutable_stats(), answer);
    if (auto replaced = peer.SetIncoming(std::move(incoming))) Bury(std::move(replaced));
    return true;
  }

  // The other side closes when it has read the introduction, or the handshake timeout ends the
  // connection. Until then the connection stays in pending_.
  bool Introduce(Incoming& from, const Hello& hello) {
    Answer answer;
    answer.cluster = options_.cluster;
    answer.node = options_.self;
    answer.version = std::min(hello.versions.highest, kMaxVersion);
    if (answer.version < std::max(hello.versions.lowest, kMinVersion)) {
      answer.version = 0;
      answer.verdict = Verdict::kNoCommonVersion;
      answer.reason = "this member speaks peer format versions " + Range({});
      from.Refuse(answer);
      return false;
    }
    Frame frame;
    frame.head =
        hello.from != kNobody && answer_applicant_
            ? answer_applicant_({hello.from.value, hello.cluster.value, hello.name, hello.urls})
            : options_.introduction();
    from.Introduce(answer, std::move(frame));
    return false;
  }

  // Fills in verdict, version and reason.
  void Judge(const Hello& hello, Answer* answer) {
    auto refuse = [answer](Verdict verdict, std::string reason) {
      answer->verdict = verdict;
      answer->reason = std::move(reason);
    };
    const uint16_t version = std::min(hello.versions.highest, kMaxVersion);
    if (version < std::max(hello.versions.lowest, kMinVersion)) {
      return refuse(Verdict::kNoCommonVersion,
                    "this member speaks peer format versions " + Range({}) + ", the other " +
                        Range(hello.versions) + ": upgrade the older one");
    }
    if (hello.channel == kIntroductionChannel) {
      return refuse(Verdict::kMalformed, "only a member with data can list the cluster's members");
    }
    if (hello.channel >= kChannels) {
      return refuse(Verdict::kMalformed, "the hello is too short or names an unknown channel");
    }
    if (options_.seeks_cluster || hello.cluster != options_.cluster) {
      if (hello.to == options_.self) receiver_->OnSought(hello.cluster, hello.from, hello.urls);
      if (options_.seeks_cluster) {
        return refuse(Verdict::kNoClusterYet, "this member has no data yet, and asks the others");
      }
      return refuse(Verdict::kWrongCluster,
                    WrongClusterReason(options_.cluster, hello.cluster, options_.advice));
    }
    // A member that joins knows only the first members until it has caught up. That is no mistake.
    if (hello.to != options_.self && receiver_->WasRemoved(hello.to)) {
      return refuse(Verdict::kWrongNode, "member " + log::Hex(hello.to.value) +
                                             " was removed, and another one has its address now");
    }
    if (hello.to != options_.self) {
      return refuse(Verdict::kWrongNode, WrongNodeReason(options_.self, hello.to, options_.advice));
    }
    if (hello.from == options_.self) {
      return refuse(Verdict::kUnknownNode, "the other member uses this member's own id " +
                                               log::Hex(hello.from.value) +
                                               ": is one configuration used twice?");
    }
    // This comes first, because another cluster's list of members says nothing about the dialler.
    if (Status s = JudgeLineage(hello.from, hello.lineage); !s.ok()) {
      const bool removed = s.code() == StatusCode::kAborted;
      return refuse(removed ? Verdict::kRemovedNode : Verdict::kWrongLineage, s.message());
    }
    if (peers_.contains(hello.from)) receiver_->OnAnnounced(hello.from, hello.urls);
    const auto stranger = peers_.contains(hello.from) || hello.from == kNobody
                              ? Receiver::Stranger::kUnknown
                              : receiver_->OnStranger(hello.from, hello.urls);
    if (stranger == Receiver::Stranger::kRemoved) {
      return refuse(Verdict::kRemovedNode,
                    "member " + log::Hex(hello.from.value) + " was removed from the cluster");
    }
    if (!peers_.contains(hello.from)) {
      return refuse(Verdict::kUnknownNode, "member " + log::Hex(hello.from.value) +
                                               " is not in the cluster as this member knows it");
    }
    if (const uint32_t agreed = options_.agreed_format(); hello.formats.highest < agreed) {
      return refuse(Verdict::kOldFormats,
                    "the cluster writes version " + std::to_string(agreed) +
                        " of its formats, and the other member's program knows none above " +
                        std::to_string(hello.formats.highest) + ": start a newer program there");
    }
    answer->version = version;
    answer->highest_format = options_.formats.highest;
    if (gate_ != nullptr) answer->lineage = gate_->lineage();
  }

  Status JudgeLineage(NodeId peer, const std::optional<Lineage>& theirs) const {
    return gate_ != nullptr && theirs ? gate_->Judge(peer, *theirs) : OkStatus();
  }

  static std::string Range(VersionRange versions) {
    return std::to_string(versions.lowest) + " to " + std::to_string(versions.highest);
  }

  void OnIncomingFrame(Incoming& from, ReceivedFrame frame) override {
    // The peer dials again, and the refusal then tells it the reason.
    if (Status s = JudgeLineage(from.peer(), from.remote().lineage); !s.ok()) {
      from.Close();
      return OnIncomingBroken(from, s);
    }
    Peer& peer = *peers_.at(from.peer());
    if (frame.frame_class == FrameClass::kMessage) {
      ++peer.mutable_stats()->frames_received;
      if (gate_ != nullptr && !gate_->OnReceiving(from.remote(), frame.kind, frame.payload)) return;
      receiver_->OnFrame(from.peer(), frame.kind, std::move(frame.payload));
      return;
    }
    Ping ping;
    if (from.channel() != Channel::kControl || !DecodePing(frame.payload.view(), &ping)) {
      from.Close();
      return OnIncomingBroken(from, Status(StatusCode::kDataLoss, "malformed ping"));
    }
    if (frame.frame_class == FrameClass::kPong) return peer.OnPong(ping);
    peer.OnPing(ping);
    flush_.Request();
  }

  void OnIncomingBroken(Incoming& from, const Status& why) override {
    if (from.peer() == kNobody) {
      // Cancelled: the network has taken the connection for itself.
      if (!from.introduced() && why.code() != StatusCode::kCancelled)
        LogIncoming(Log::kStranger, from, why.message());
      Bury(TakePending(from));
      return;
    }
    // The dialling side reports closed connections. Only this side sees damaged data.
    if (why.code() == StatusCode::kDataLoss) {
      LogIncoming(Log::kDamage, from, why.message());
      peers_.at(from.peer())->mutable_stats()->last_error = why.message();
    }
    Bury(peers_.at(from.peer())->TakeIncoming(from));
  }

  std::unique_ptr<Incoming> TakePending(const Incoming& incoming) {
    auto at = std::find_if(pending_.begin(), pending_.end(),
                           [&](const auto& p) { return p.get() == &incoming; });
    CHECK(at != pending_.end());
    std::unique_ptr<Incoming> taken = std::move(*at);
    pending_.erase(at);
    return taken;
  }

  // Keeps an ended connection until the end of the turn, because one of its functions may still be
  // on the stack.
  void Bury(std::unique_ptr<Incoming> incoming) {
    dead_incoming_.push_back(std::move(incoming));
    bury_.Request();
  }

  void PingPeers() {
    // Iterates over a copy: when a peer stops answering, the receiver is told and may add or
    // remove peers.
    std::vector<NodeId> ids;
    ids.reserve(peers_.size());
    for (const auto& [id, peer] : peers_) ids.push_back(id);
    for (const NodeId id : ids) {
      if (const auto peer = peers_.find(id); peer != peers_.end()) peer->second->OnPingTime();
    }
  }

  enum class Log { kRefused, kStranger, kDamage, kCrowded, kCount };

  void LogRefusal(const Incoming& from, const Hello& hello, const Answer& answer) {
    const auto left_out = Limit(Log::kRefused).Allow(env_.executor.Now());
    if (!left_out) return;
    log::Warn("refused a peer connection", {{"reason", answer.reason},
                                            {"node", hello.from},
                                            {"name", hello.name},
                                            {"address", from.RemoteName()},
                                            {"left-out", *left_out}});
  }

  void LogIncoming(Log kind, const Incoming& from, const std::string& error) {
    const auto left_out = Limit(kind).Allow(env_.executor.Now());
    if (!left_out) return;
    log::Warn(kind == Log::kDamage ? "closed a peer connection that brought damaged bytes"
                                   : "closed a connection to the peer port",
              {{"error", error},
               {"peer", from.peer()},
               {"address", from.RemoteName()},
               {"left-out", *left_out}});
  }

  env::LogLimit& Limit(Log kind) { return log_limits_[static_cast<size_t>(kind)]; }

  const env::Env env_;
  Options options_;
  Receiver* const receiver_;
  Gate* const gate_;                                                     // may be null
  const std::function<std::string(const Applicant&)> answer_applicant_;  // likewise
  std::map<NodeId, std::unique_ptr<Peer>> peers_;
  std::vector<std::unique_ptr<Incoming>> pending_;  // no hello yet, oldest first
  std::vector<std::unique_ptr<Incoming>> dead_incoming_;
  std::vector<std::unique_ptr<Peer>> dead_peers_;
  std::vector<std::unique_ptr<env::Listener>> listeners_;
  std::array<env::LogLimit, static_cast<size_t>(Log::kCount)> log_limits_;
  env::Timer ping_timer_{env_.executor};
  env::TurnTask flush_;
  env::TurnTask bury_;
};

}  // namespace

Result<std::unique_ptr<Transport>> Transport::Create(env::Env env, Options options,
                                                     Receiver* receiver) {
  return CreateWithGate(env, std::move(options), receiver, nullptr);
}

Result<std::unique_ptr<Transport>> CreateWithGate(env::Env env, Options options, Receiver* receiver,
                                                  Gate* gate) {
  return CreateForApplicants(env, std::move(options), receiver, gate, nullptr);
}

Result<std::unique_ptr<Transport>> CreateForApplicants(
    env::Env env, Options options, Receiver* receiver, Gate* gate,
    std::function<std::string(const Applicant&)> answer) {
  CHECK(options.self != kNobody && receiver != nullptr);
  CHECK(options.min_backoff > env::Duration(0) && options.min_backoff <= options.max_backoff);
  auto transport =
      std::make_unique<TransportImpl>(env, std::move(options), receiver, gate, std::move(answer));
  if (Status s = transport->Listen(); !s.ok()) return s;
  return std::unique_ptr<Transport>(std::move(transport));
}

}  // namespace cairn::transport
