#include "src/services/sharding/order/bypass.h"

#include <algorithm>
#include <string>
#include <utility>

#include "src/cluster/member/host_view.h"
#include "src/net/relay/link.h"

namespace cairn::sharding {
namespace {

using transport::Channel;

constexpr uint8_t kBypassFrame = 60;
constexpr uint8_t kProbeKind = 1, kEchoKind = 2;
// A way ends after this many ticks without an echo, or without a frame.
constexpr int kSilentWayTicks = 8, kIdleWayTicks = 40;

bool IsConnected(const std::vector<transport::PeerStats>& peers, NodeId member) {
  const auto found = std::ranges::find(peers, member, &transport::PeerStats::peer);
  return found != peers.end() && found->connected;
}

}  // namespace

Bypass::Bypass(env::Executor& executor, member::HostView& host, Receiver receiver)
    : executor_(executor), host_(host), receiver_(std::move(receiver)) {
  host.SetFrameHandler(
      kBypassFrame, kBypassFrame,
      [this](NodeId from, uint8_t, const SharedBytes& frame) { OnFrame(from, frame); });
}

Bypass::~Bypass() {
  executor_.Cancel(timer_);
  host_.SetFrameHandler(kBypassFrame, kBypassFrame, nullptr);
}

bool Bypass::Send(NodeId to, transport::Frame frame) {
  if (const auto found = ways_.find(to); found != ways_.end()) [[unlikely]] {
    Way& way = found->second;
    way.idle_ticks = 0;
    if (way.last_probe != 0) {
      way.held.push_back(std::move(frame));
      return true;
    }
    if (way.via != kNobody) return SendVia(way.via, to, frame.kind, frame.head);
  }
  if (host_.sender().Send(to, Channel::kBulk, std::move(frame))) return true;
  if (ways_.try_emplace(to).second) TickLater();
  return false;
}

bool Bypass::SendVia(NodeId via, NodeId to, uint8_t kind, std::string_view payload) {
  std::string frame;
  WireWriter writer(&frame);
  writer.U64(host_.self().value);
  writer.U64(to.value);
  writer.U8(kind);
  writer.Bytes(payload);
  return host_.sender().Send(via, Channel::kBulk, {kBypassFrame, std::move(frame), {}});
}

void Bypass::OnFrame(NodeId neighbour, const SharedBytes& frame) {
  WireReader reader(frame.view());
  const NodeId from(reader.U64()), to(reader.U64());
  const uint8_t kind = reader.U8();
  if (!reader.ok() || from == host_.self()) return;
  if (to != host_.self()) {
    if (from == neighbour) host_.sender().Send(to, Channel::kBulk, {kBypassFrame, {}, {frame}});
  } else if (kind == kProbeKind) {
    SendVia(neighbour, from, kEchoKind, reader.rest());
  } else if (kind == kEchoKind) {
    OnEcho(from, neighbour, reader.Varint());
  } else {
    receiver_(from, kind, reader.rest());
  }
}

void Bypass::OnEcho(NodeId from, NodeId via, uint64_t probe) {
  const auto found = ways_.find(from);
  if (found == ways_.end()) return;
  Way& way = found->second;
  if (way.via == kNobody && !IsConnected(host_.peer_stats(), from)) way.via = via;
  if (way.via != via) return;
  way.silent_ticks = 0;
  if (way.last_probe != 0 && probe >= way.last_probe) Leave(from, way);
}

void Bypass::Leave(NodeId to, Way& way) {
  way.via = kNobody;
  way.last_probe = 0;
  for (transport::Frame& frame : std::exchange(way.held, {}))
    host_.sender().Send(to, Channel::kBulk, std::move(frame));
}

void Bypass::Probe(NodeId to, Way& way, const std::vector<transport::PeerStats>& peers) {
  ++probes_;
  if (way.last_probe == 0 && IsConnected(peers, to)) way.last_probe = probes_;
  for (const transport::PeerStats& third : peers) {
    if (third.connected && (way.via == kNobody || way.via == third.peer))
      SendVia(third.peer, to, kProbeKind, relay::Head().Varint(probes_).view());
  }
}

void Bypass::TickLater() {
  if (timer_ == env::TimerId())
    timer_ = executor_.Schedule(executor_.Now() + relay::Link::kTick, [this] { Tick(); });
}

void Bypass::Tick() {
  timer_ = {};
  const std::vector<transport::PeerStats> peers = host_.peer_stats();
  const bool allowed = host_.group().versions().Allows(version::kFifth);
  for (auto at = ways_.begin(); at != ways_.end();) {
    auto& [to, way] = *at;
    if (way.via != kNobody &&
        (++way.silent_ticks > kSilentWayTicks || !IsConnected(peers, way.via)))
      Leave(to, way);
    const bool over =
        ++way.idle_ticks > kIdleWayTicks || (way.via == kNobody && IsConnected(peers, to));
    if (!over && allowed) Probe(to, way, peers);
    at = over ? ways_.erase(at) : std::next(at);
  }
  if (!ways_.empty()) TickLater();
}

}  // namespace cairn::sharding
