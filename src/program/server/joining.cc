#include "src/program/server/joining.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/membership/url.h"
#include "src/program/server/first_start.h"

namespace cairn::server {
namespace {

// How long a member may take to apply the entry that added another one.
constexpr env::Duration kPatience = env::seconds(5);
// How often to ask again the members that may know that this one belongs elsewhere.
constexpr env::Duration kBetweenRounds = env::seconds(10);

Status Refused(std::string why) { return {StatusCode::kFailedPrecondition, std::move(why)}; }

const membership::Member* FindByUrls(const std::vector<membership::Member>& members,
                                     const std::vector<std::string>& urls,
                                     const membership::LookUp& look_up) {
  for (const membership::LookUp& way : {membership::LookUp(), look_up}) {
    const auto at = std::ranges::find_if(members, [&](const membership::Member& m) {
      return membership::SamePlaces(m.peer_urls, urls, way);
    });
    if (at != members.end()) return &*at;
  }
  return nullptr;
}

}  // namespace

Result<config::Joined> FindSelf(const config::Config& config,
                                const membership::Introduction& told) {
  const std::vector<std::string> own_urls = TextsOf(config.advertise_peer_urls);
  const membership::Member* self = FindByUrls(told.members, own_urls, config.look_up);
  if (self == nullptr) {
    return Refused("the cluster has no member with the peer URLs " + Quoted(Join(own_urls, ",")) +
                   "; add it first (etcdctl member add " + config.name + " --peer-urls=" +
                   Join(own_urls, ",") + "), or correct --initial-advertise-peer-urls");
  }
  const auto first = std::ranges::count(told.first_members, self->id, &membership::Member::id);
  // A member that was added later votes once it has caught up. Of two first members, both are
  // needed.
  const bool has_voted =
      first > 0 ? told.first_members.size() <= 2 : !self->is_learner && !self->joining;
  // A witness can ask to rejoin in every group, also in those that it does not remember.
  const bool may_return = config.witness && self->is_witness;
  if ((!self->name.empty() || has_voted) && !may_return) {
    return Refused("member " + log::Hex(self->id.value) + " of the cluster, with the peer URLs " +
                   Quoted(Join(own_urls, ",")) + ", has been started before" +
                   (self->name.empty() ? "" : ", as " + Quoted(self->name)) +
                   ", but there is no data of it in " + Quoted(config.data_dir) +
                   "; correct --data-dir, or remove the member and add it again: it must not "
                   "return without its votes and the writes that it acknowledged");
  }
  for (const membership::Member& listed : config.initial_cluster) {
    if (may_return || listed.name == config.name ||
        FindByUrls(told.members, listed.peer_urls, config.look_up) != nullptr) {
      continue;
    }
    return Refused("--initial-cluster names " + Quoted(listed.name) + " at " +
                   Quoted(Join(listed.peer_urls, ",")) +
                   ", who is no member of the cluster; correct it to what etcdctl member add has "
                   "printed");
  }
  return config::Joined{told.cluster, self->id, told.first_members};
}

bool KnowsMembers(const membership::Introduction& told) {
  return told.begun && std::ranges::any_of(told.members, [](const membership::Member& m) {
           return !m.name.empty();
         });
}

Joining::Joining(env::Env env, const config::Config& config, Done done)
    : env_(env), config_(config), done_(std::move(done)) {
  std::vector<env::Address> others = OtherPeers(config_);
  if (others.empty()) {
    env_.executor.Post([this] {
      Finish(Status(StatusCode::kInvalidArgument,
                    "--initial-cluster-state=existing needs --initial-cluster with the other "
                    "members, as etcdctl member add prints it"));
    });
    return;
  }
  log::Info("asking the cluster's members for this member's identity",
            {{"members", datadir::ToString(config_.initial_cluster)}});
  asking_.emplace(env_, std::move(others), [this](std::string_view bytes) { OnAnswer(bytes); });
}

void Joining::OnAnswer(std::string_view bytes) {
  const auto told = membership::DecodeIntroduction(bytes);
  if (!told.ok()) {
    log::Warn("a member's answer is not understood", {{"error", told.status()}});
    return;
  }
  if (!KnowsMembers(*told)) {
    if (!std::exchange(waiting_told_, true)) {
      log::Info("the asked member has no data and cannot identify this one; asking others");
    }
    return;
  }
  Result<config::Joined> self = FindSelf(config_, *told);
  if (self.ok()) return Finish(std::move(self));
  const env::Time now = env_.executor.Now();
  if (!first_refusal_) {
    first_refusal_ = now;
    log::Warn("a member does not know this one correctly; asking others for a while",
              {{"error", self.status()}});
  }
  if (now - *first_refusal_ >= kPatience) Finish(std::move(self));
}

void Joining::Finish(Result<config::Joined> result) {
  if (result.ok()) {
    log::Info("joining the cluster",
              {{"member-id", result->self}, {"cluster-id", result->cluster}});
  }
  Done done = std::move(done_);
  done(std::move(result));
}

bool MayBelongElsewhere(const config::Config& config, const config::Identity& identity) {
  return identity.complete && !identity.removed && identity.alone() &&
         identity.first_members.size() == 1 && config.initial_cluster_given &&
         config.initial_cluster_state_existing && !OtherPeers(config).empty();
}

Status BelongsElsewhere(const config::Config& config, const config::Identity& identity,
                        const membership::Introduction& told) {
  if (!told.begun || told.cluster == identity.cluster) return OkStatus();
  // `cairn recover` has given this member's cluster a new id, and an old member still runs.
  const bool known = std::ranges::any_of(told.members, [&](const membership::Member& m) {
    return m.id == identity.self && !m.name.empty();
  });
  if (known) return OkStatus();
  return Refused("the data directory " + Quoted(config.data_dir) + " holds a cluster of its own (" +
                 log::Hex(identity.cluster.value) +
                 ") that began with this member alone, but --initial-cluster names a member of "
                 "cluster " +
                 log::Hex(told.cluster.value));
}

std::string HowToJoinInstead(const config::Config& config, const config::Identity& identity) {
  return "Nothing was ever written here. To join that cluster, see that this member is added there "
         "(etcdctl member add " +
         identity.name + " --peer-urls=" + Join(TextsOf(config.advertise_peer_urls), ",") +
         "), and start it with an empty directory; to go on with this one, leave out "
         "--initial-cluster";
}

Belonging::Belonging(env::Env env, const config::Config& config, config::Identity identity,
                     Verdict verdict)
    : env_(env),
      config_(config),
      identity_(std::move(identity)),
      verdict_(std::move(verdict)),
      others_(OtherPeers(config)) {
  Ask();
}

Belonging::~Belonging() { env_.executor.Cancel(timer_); }

void Belonging::Ask() {
  heard_.assign(others_.size(), false);
  for (size_t i = 0; i < others_.size(); ++i) {
    asking_.push_back(std::make_unique<transport::IntroductionClient>(
        env_, std::vector<env::Address>{others_[i]},
        [this, i](std::string_view bytes) { OnAnswer(i, bytes); },
        [this, i](const Status&) { OnHeard(i); }));
  }
}

void Belonging::OnAnswer(size_t other, std::string_view bytes) {
  const auto told = membership::DecodeIntroduction(bytes);
  if (told.ok() && objection_.ok()) objection_ = BelongsElsewhere(config_, identity_, *told);
  OnHeard(other);
}

// The round ends in its own turn, because this call comes from inside one of the clients.
void Belonging::OnHeard(size_t other) {
  if (heard_[other]) return;
  heard_[other] = true;
  if (objection_.ok() && std::ranges::count(heard_, false) > 0) return;
  env_.executor.Cancel(timer_);
  timer_ = env_.executor.Schedule(env_.executor.Now(), [this] { EndRound(); });
}

void Belonging::EndRound() {
  asking_.clear();
  if (!objection_.ok()) return verdict_(objection_);
  timer_ = env_.executor.Schedule(env_.executor.Now() + kBetweenRounds, [this] { Ask(); });
  if (std::exchange(first_round_, false)) verdict_(OkStatus());
}

}  // namespace cairn::server
