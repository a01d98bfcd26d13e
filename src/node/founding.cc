#include "src/node/founding.h"

#include <utility>

#include "src/base/checksum.h"
#include "src/base/log.h"

namespace cairn::node {
namespace {

constexpr std::string_view kIntroductionMagic = "CAIRNIN1";

Charter NewCharter(const Settings& settings, Random& random) {
  std::string key;
  WireWriter to(&key);
  to.String(settings.group);
  for (const auto& [id, address] : settings.members) to.U64(id);
  // A lone founder has nobody to ask. If it has lost its data, its new group must not mix with the
  // nodes that were added to the old one.
  if (settings.members.size() == 1) to.U64(random.Next());
  return {ClusterId(Checksum(key)), settings.group, settings.listed()};
}

}  // namespace

std::string EncodeIntroduction(NodeId self, bool begun, const Charter& charter) {
  std::string introduction(kIntroductionMagic);
  WireWriter to(&introduction);
  to.U64(self.value);
  to.U8(begun ? 1 : 0);
  charter.Put(to);
  return introduction;
}

Founding::Founding(env::Env env, const Settings& settings, Done done)
    : env_(env),
      settings_(settings),
      charter_(NewCharter(settings, env.executor.random())),
      done_(std::move(done)),
      timer_(env.executor) {}

Status Founding::Start() {
  transport::Options options = settings_.TransportOptions(charter_.cluster);
  options.introduction = [this] {
    return EncodeIntroduction(settings_.self(), /*begun=*/false, charter_);
  };
  auto transport = transport::Transport::Create(env_, std::move(options), this);
  if (!transport.ok()) return transport.status();
  transport_ = *std::move(transport);
  for (const auto& [id, address] : charter_.founders) {
    if (id != settings_.self()) Ask(id);
  }
  WarnLater();
  if (others_.empty()) Finish({settings_.self(), /*pleading=*/false, charter_});
  return OkStatus();
}

void Founding::Ask(NodeId node) {
  others_[node].asking = std::make_unique<transport::IntroductionClient>(
      env_, std::vector<env::Address>{{charter_.founders.at(node)}},
      [this, node](std::string_view introduction) { OnAnswer(node, introduction); },
      [this, node](const Status& why) { others_[node].obstacle = why.message(); });
}

// Another founder has heard from all. Asking again now lets this node in before the first election,
// after which it would have to plead.
transport::Receiver::Stranger Founding::OnStranger(NodeId node, const std::vector<std::string>&) {
  if (!others_.contains(node)) return Stranger::kUnknown;
  for (const auto& [id, other] : others_) {
    if (!other.obstacle.empty()) Ask(id);
  }
  transport_->AddPeer(node, {{charter_.founders.at(node)}});
  return Stranger::kAdded;
}

void Founding::OnAnswer(NodeId node, std::string_view introduction) {
  WireReader from(introduction);
  const bool understood = from.Bytes(kIntroductionMagic.size()) == kIntroductionMagic;
  const NodeId sender(from.U64());
  const bool begun = from.U8() != 0;
  const Charter theirs = Charter::Read(from);

  std::string& obstacle = others_[node].obstacle;
  if (!understood || !from.ok() || theirs.founders.empty() || theirs.founders.contains(kNobody)) {
    obstacle = "another program answers at its address";
  } else if (theirs.name != charter_.name) {
    obstacle = "its group is '" + theirs.name + "', not '" + charter_.name + "'";
  } else if (sender != node) {
    obstacle = NameOf(sender) + " answers at its address";
  } else if (begun) {
    Finish({settings_.self(), /*pleading=*/true, theirs});
  } else if (theirs.cluster != charter_.cluster) {
    obstacle = "it lists other members";
  } else {
    obstacle.clear();
    if (Obstacles().empty()) Finish({settings_.self(), /*pleading=*/false, charter_});
  }
}

void Founding::Finish(Identity identity) {
  if (!done_) return;
  timer_.Soon([done = std::exchange(done_, nullptr), found = std::move(identity)] { done(found); });
}

std::string Founding::Obstacles() const {
  std::string all;
  for (const auto& [id, other] : others_) {
    if (other.obstacle.empty()) continue;
    all += (all.empty() ? "" : "; ") + NameOf(id) + ": " + other.obstacle;
  }
  return all;
}

void Founding::WarnLater() {
  timer_.After(env::LogLimit::kInterval, [this] {
    log::Warn("this node has no data yet, and waits for the other members",
              {{"member", settings_.self()}, {"obstacles", Obstacles()}});
    WarnLater();
  });
}

}  // namespace cairn::node
