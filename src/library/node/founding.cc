#include "src/library/node/founding.h"

#include <algorithm>
#include <set>
#include <utility>

#include "src/base/log.h"
#include "src/library/node/own_id.h"

namespace cairn::node {
namespace {

constexpr size_t kMostCallers = 16;

}  // namespace

Founding::Founding(env::Env env, const Settings& settings, Done done)
    : env_(env),
      settings_(settings),
      charter_{{}, settings.group, settings.listed()},
      done_(std::move(done)),
      timer_(env.executor),
      grace_timer_(env.executor) {
  charter_.cluster = charter_.SharedId();
}

Status Founding::Start() {
  transport::Options options = settings_.TransportOptions(charter_.cluster);
  options.seeks_cluster = true;
  options.introduction = [this] {
    return Introduction{.sender = settings_.self(), .charter = charter_}.Encode();
  };
  auto transport = transport::Transport::Create(env_, std::move(options), this);
  if (!transport.ok()) return transport.status();
  transport_ = *std::move(transport);
  for (const auto& [id, address] : charter_.founders) {
    if (id != settings_.self()) Ask(id);
  }
  grace_timer_.After(kTimeToBeCalled, [this] {
    in_grace_ = false;
    Decide();
  });
  WarnLater();
  Decide();
  return OkStatus();
}

// ---- What the others say ----

void Founding::Ask(NodeId node) {
  others_[node].asking = std::make_unique<transport::IntroductionClient>(
      env_, std::vector<env::Address>{{charter_.founders.at(node)}},
      [this, node](std::string_view bytes) { OnAnswer(node, bytes); },
      [this, node](const Status& why) { OnFault(node, why.message()); });
}

// The group may be new. Asking again now lets this node in before the first election, after which
// it would have to ask to rejoin.
void Founding::OnSought(ClusterId cluster, NodeId node, const std::vector<std::string>&) {
  if (std::ranges::count(callers_, cluster) > 0) return;
  if (callers_.size() == kMostCallers) callers_.erase(callers_.begin());
  callers_.push_back(cluster);
  for (const auto& [id, other] : others_) {
    if (other.tried && (id == node || !other.answer)) Ask(id);
  }
  Decide();
}

void Founding::OnAnswer(NodeId node, std::string_view bytes) {
  std::optional<Introduction> said = Introduction::Decode(bytes);
  if (!said)
    return OnFault(node, "another program answers at its address, or version 0.2: upgrade that");
  if (said->charter.name != charter_.name) {
    return OnFault(node, "its group is '" + said->charter.name + "', not '" + charter_.name + "'");
  }
  if (said->sender != node) return OnFault(node, NameOf(said->sender) + " answers at its address");
  Other& other = others_[node];
  other.tried = true;
  other.answer = std::move(said);
  Decide();
}

void Founding::OnFault(NodeId node, std::string fault) {
  Other& other = others_[node];
  other.tried = true;
  other.answer.reset();
  other.fault = std::move(fault);
  Decide();
}

// ---- The decision ----

void Founding::Decide() {
  if (!done_) return;
  std::optional<Identity> identity = Join();
  if (!identity) identity = Found();
  if (!identity) return;
  timer_.Soon(
      [done = std::exchange(done_, nullptr), found = *std::move(identity)] { done(found); });
}

bool Founding::Calls(const Introduction& said) const {
  return said.has_group && std::ranges::count(callers_, said.charter.cluster) > 0;
}

bool Founding::IsCofounder(const Other& other) const {
  return other.answer && !other.answer->begun &&
         other.answer->charter.SharedId() == charter_.cluster;
}

std::optional<Identity> Founding::Join() const {
  std::set<ClusterId> groups;
  const Charter* calling = nullptr;
  bool begun = false;
  bool all_tried = true;
  bool all_new = true;
  for (const auto& [id, other] : others_) {
    all_tried &= other.tried;
    all_new &= IsCofounder(other);
    if (!other.answer || !other.answer->has_group) continue;
    const Introduction& said = *other.answer;
    groups.insert(said.charter.cluster);
    if (!Calls(said)) continue;
    if (calling != nullptr && calling->cluster != said.charter.cluster) return std::nullopt;
    calling = &said.charter;
    begun |= said.begun;
  }
  const bool in_doubt = in_grace_ && (!all_tried || groups.size() > 1);
  if (calling == nullptr || in_doubt || (!begun && !all_new)) return std::nullopt;
  return Identity{settings_.self(), /*rejoining=*/begun, *calling};
}

std::optional<Identity> Founding::Found() const {
  for (const auto& [id, other] : others_) {
    if (!IsCofounder(other) || other.answer->has_group) return std::nullopt;
  }
  Identity identity{settings_.self(), /*rejoining=*/false, charter_};
  if (charter_.founders.begin()->first != settings_.self()) return std::nullopt;
  identity.charter.cluster = DrawId(env_.executor.random());
  return identity;
}

// ---- Why it waits ----

std::string Founding::ObstacleOf(const Other& other) const {
  if (!other.answer) return other.fault;
  const Introduction& said = *other.answer;
  if (said.has_group && !Calls(said)) {
    return "its group does not call this node. Check the addresses in `members` of both. A new "
           "member needs AddLearner, and an id that was not used before";
  }
  for (const auto& [id, third] : others_) {
    if (Calls(said) && third.answer && Calls(*third.answer) &&
        third.answer->charter.cluster != said.charter.cluster) {
      return "it is in another group than " + NameOf(id) + ". Stop the one that is wrong";
    }
  }
  return said.begun || IsCofounder(other) ? "" : "it lists other members";
}

std::string Founding::Obstacles() const {
  std::string all;
  for (const auto& [id, other] : others_) {
    const std::string obstacle = ObstacleOf(other);
    if (!obstacle.empty()) all += (all.empty() ? "" : "; ") + NameOf(id) + ": " + obstacle;
  }
  if (!all.empty()) return all;
  return NameOf(charter_.founders.begin()->first) +
         ": it founds the group once it has heard from all in its `members`";
}

void Founding::WarnLater() {
  timer_.After(env::LogLimit::kInterval, [this] {
    log::Warn("this node has no data yet, and waits for the other members",
              {{"member", settings_.self()}, {"obstacles", Obstacles()}});
    WarnLater();
  });
}

}  // namespace cairn::node
