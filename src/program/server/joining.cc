#include "src/program/server/joining.h"

#include <algorithm>
#include <list>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/member/repair/lost_log.h"
#include "src/cluster/membership/addresses.h"
#include "src/cluster/membership/next_id.h"
#include "src/cluster/membership/url.h"
#include "src/net/transport/introduction_client.h"

namespace cairn::server {
namespace {

using Kind = Standing::Kind;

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

std::string OwnUrls(const config::Config& config) {
  return Join(TextsOf(config.advertise_peer_urls), ",");
}

std::string AddCommandFor(const config::Config& config, const std::string& name) {
  return "`cairn member add " + name + " --peer-urls=" + OwnUrls(config) + "`";
}

Standing HasRunBefore(const config::Config& config, const membership::Member& self) {
  const std::string name = self.name.empty() ? log::Hex(self.id.value) : self.name;
  return {.kind = Kind::kWait,
          .why = "member " + Quoted(name) + ", with the peer URLs " + Quoted(OwnUrls(config)) +
                 ", has been started before, but there is no data of it in " +
                 Quoted(config.data_dir) + ": " + member::HowToReplace(name),
          .used = self.id};
}

// `new` gets here if its flag was forgotten, or the cluster was recovered. Starting would create a
// second, empty cluster behind the same addresses. With enough members it would even serve.
Standing IsNotListed(const config::Config& config, const membership::Introduction& told) {
  const std::string add = AddCommandFor(config, config.name);
  if (config.initial_cluster_state_auto) {
    return {
        Kind::kWait,
        "only members with --initial-cluster-state=auto admit another by themselves; run " + add};
  }
  if (config.initial_cluster_state_existing || config.witness) {
    return {Kind::kRefused, "the cluster has no member with the peer URLs " +
                                Quoted(OwnUrls(config)) + "; add it first (" + add +
                                "), or correct --initial-advertise-peer-urls"};
  }
  if (told.cluster == config.cluster) {
    return {.kind = Kind::kWait,
            .why = "member " + Quoted(config.name) +
                   " was removed from the cluster; to bring it back, run " + add,
            .used = config.self};
  }
  return {Kind::kRefused,
          "a member in --initial-cluster belongs to cluster " + log::Hex(told.cluster.value) +
              " already, not to the new cluster " + log::Hex(config.cluster.value) +
              " that the flags describe. To join it, run " + add +
              "; to begin a new cluster, correct --initial-cluster and --initial-cluster-token, or "
              "stop that member"};
}

// A list with strangers may be meant for another cluster. But the list of a member that is replaced
// may be years old, so a place under this member's own name counts in any case.
Standing Take(const config::Config& config, const membership::Introduction& told,
              const membership::Member& self) {
  const bool meant = !self.name.empty() || membership::WasAddedAs(told.cluster, self, config.name);
  for (const membership::Member& listed : config.initial_cluster) {
    if (meant || listed.name == config.name ||
        FindByUrls(told.members, listed.peer_urls, config.look_up) != nullptr) {
      continue;
    }
    return {Kind::kRefused,
            "--initial-cluster names " + Quoted(listed.name) + " at " +
                Quoted(Join(listed.peer_urls, ",")) +
                ", who is no member of the cluster; compare it with `cairn member ls`"};
  }
  return {.kind = Kind::kPlace,
          .place = config::Joined{told.cluster, self.id, told.first_members, told.members}};
}

Standing BeforeTheBeginning(const config::Config& config, const membership::Introduction& told) {
  if (!MayFound(config)) return {Kind::kUnknown, "it has no data either"};
  if (told.cluster == config.cluster) return {Kind::kFounder};
  return {Kind::kUnknown, "it is about to begin the new cluster " + log::Hex(told.cluster.value) +
                              ", not " + log::Hex(config.cluster.value) +
                              " like this one: give all members the same --initial-cluster and "
                              "--initial-cluster-token"};
}

// The first objection, or Ok when all have answered or failed to answer.
env::Routine<Status> AskForObjection(env::Env env, const config::Config& config,
                                     const config::Identity& identity) {
  const std::vector<env::Address> others = OtherPeers(config);
  const env::Future<> decided;
  Status objection;
  std::set<size_t> heard;
  std::list<transport::IntroductionClient> clients;
  for (size_t i = 0; i < others.size(); ++i) {
    const auto ended = [&, i](const Status&) {
      heard.insert(i);
      // The routine destroys the clients, so it must not go on inside one of them.
      if (!objection.ok() || heard.size() == others.size()) env.executor.Post(decided.Setter());
    };
    const auto answered = [&, ended](std::string_view bytes) {
      const auto told = membership::DecodeIntroduction(bytes);
      if (told.ok() && objection.ok()) objection = BelongsElsewhere(config, identity, *told);
      ended(told.status());
    };
    clients.emplace_back(env, std::vector{others[i]}, answered, ended);
  }
  co_await decided;
  co_return objection;
}

}  // namespace

bool MayFound(const config::Config& config) {
  return !config.witness &&
         (!config.initial_cluster_state_existing || config.initial_cluster_state_auto);
}

Standing Interpret(const config::Config& config, const membership::Introduction& told) {
  // Names come only from the log. Without any, the other is joining itself, and knows only the first
  // members, which may have been replaced since.
  const bool knows_members = std::ranges::any_of(
      told.members, [](const membership::Member& m) { return !m.name.empty(); });
  if (!told.begun && !knows_members) return BeforeTheBeginning(config, told);
  if (told.offer) {
    if (told.offer->place == kNobody) return {Kind::kWait, told.offer->why};
    return {
        .kind = Kind::kPlace,
        .place = config::Joined{told.cluster, told.offer->place, told.first_members, told.members},
        .certain = true};
  }
  const auto first = std::ranges::find(told.members, config.self, &membership::Member::id);
  if (MayFound(config) && told.cluster == config.cluster && first != told.members.end()) {
    return membership::HasRun(*first, told.first_members) ? HasRunBefore(config, *first)
                                                          : Standing{Kind::kLate};
  }
  if (!knows_members)
    return {Kind::kWait, "the others do not know their members yet, and need a leader"};
  const membership::Member* self =
      FindByUrls(told.members, TextsOf(config.advertise_peer_urls), config.look_up);
  if (self == nullptr) return IsNotListed(config, told);
  // A witness can ask to rejoin in every group, also in those that it does not remember.
  const bool may_return = config.witness && self->is_witness;
  if (membership::HasRun(*self, told.first_members) && !may_return)
    return HasRunBefore(config, *self);
  return Take(config, told, *self);
}

std::vector<env::Address> OtherPeers(const config::Config& config) {
  std::vector<env::Address> addresses;
  for (const membership::Member& m : config.initial_cluster) {
    if (m.name == config.name) continue;
    for (env::Address& address : membership::AddressesOf(m.peer_urls))
      addresses.push_back(std::move(address));
  }
  return addresses;
}

bool MayBelongElsewhere(const config::Config& config, const config::Identity& identity) {
  return identity.complete && !identity.removed && identity.alone() &&
         config.initial_cluster_given && config.initial_cluster_state_existing &&
         !OtherPeers(config).empty();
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
                 ") with no other member, but --initial-cluster names a member of "
                 "cluster " +
                 log::Hex(told.cluster.value));
}

std::string HowToJoinInstead(const config::Config& config, const config::Identity& identity) {
  return "Nothing was ever written here. To join that cluster, see that this member is added there "
         "(" +
         AddCommandFor(config, identity.name) +
         "), and start it with an empty directory; to go on with this one, leave out "
         "--initial-cluster";
}

env::Routine<> WatchBelonging(env::Env env, config::Config config, config::Identity identity,
                              absl::AnyInvocable<void(const Status&)> verdict) {
  for (bool first = true;; first = false) {
    const Status objection = co_await AskForObjection(env, config, identity);
    if (first || !objection.ok()) verdict(objection);
    if (!objection.ok()) co_return;
    co_await env::Sleep(env.executor, kBetweenRounds);
  }
}

}  // namespace cairn::server
