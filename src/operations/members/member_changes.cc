#include "src/operations/members/member_changes.h"

#include <algorithm>
#include <cstdlib>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/member/store_handle.h"
#include "src/cluster/membership/commands.h"
#include "src/cluster/membership/next_id.h"
#include "src/cluster/membership/url.h"
#include "src/cluster/monitor/words.h"
#include "src/services/frontend/etcd/errors.h"

namespace cairn::members {
namespace {

using Changed = Answer;

constexpr env::Duration kBetweenAttempts = env::milliseconds(100);
// The time that an attempt needs to be worth making.
constexpr env::Duration kLeastAttempt = env::milliseconds(500);
// A replacement goes on after its client has given up, so that it does not stop halfway.
constexpr env::Duration kToFinishReplacement = env::seconds(30);

Status Cannot(std::string why) { return {StatusCode::kFailedPrecondition, std::move(why)}; }

Status NoSuchMember(const std::string& name) {
  return {StatusCode::kNotFound, "there is no member " + Quoted(name) + "; see `cairn member ls`"};
}

std::string NameOrId(const membership::Member& member) {
  return member.name.empty() ? log::Hex(member.id.value) : member.name;
}

// Brings the URLs into the form in which the cluster records them.
Status NormalizeUrls(std::vector<std::string>* urls) {
  for (std::string& text : *urls) {
    const Result<membership::Url> url = membership::ParseUrl(text);
    if (!url.ok()) return url.status();
    text = url->text;
  }
  std::ranges::sort(*urls);
  urls->erase(std::unique(urls->begin(), urls->end()), urls->end());
  return urls->empty() ? Invalid("a member needs a peer URL") : OkStatus();
}

// If another member leads, only the text of its refusal arrives.
Status Explained(const Status& refusal) {
  const Status why = etcd::ToEtcdError(refusal);
  if (etcd::IsEtcdError(why, Reason::kUnhealthy) ||
      etcd::IsEtcdError(why, Reason::kNotEnoughStarted)) {
    return Cannot(
        "too few voters would be left working for a majority; first start, replace or "
        "remove each member that `cairn status` misses");
  }
  if (etcd::IsEtcdError(why, Reason::kLearnerNotReady))
    return Cannot("the learner has not caught up; check that it runs, and try again");
  if (etcd::IsEtcdError(why, Reason::kTooManyLearners))
    return Cannot("the cluster has --max-learners already; promote or remove one");
  std::string_view text = why.message();
  for (const std::string_view prefix : {"etcdserver: ", "cairn: "}) {
    if (text.starts_with(prefix)) text.remove_prefix(prefix.size());
  }
  return {why.code(), std::string(text)};
}

// Members may be connecting or catching up, or another one may make the same change.
bool MayPassSoon(const Status& refusal) {
  const Status why = etcd::ToEtcdError(refusal);
  for (const Reason reason :
       {Reason::kLearnerNotReady, Reason::kMemberExists, Reason::kMemberNotFound,
        Reason::kPeerUrlsExist, Reason::kNotLearner}) {
    if (etcd::IsEtcdError(why, reason)) return true;
  }
  return why.code() == StatusCode::kUnavailable || refusal.reason() == Reason::kConfChangeRefused;
}

std::string InitialClusterWith(const membership::Cluster& cluster, const Who& added) {
  std::vector<std::string> entries;
  for (const membership::Member& member : cluster.Members()) {
    if (member.id == added.id) continue;
    for (const std::string& url : member.peer_urls) entries.push_back(NameOrId(member) + "=" + url);
  }
  for (const std::string& url : added.peer_urls) entries.push_back(added.name + "=" + url);
  std::ranges::sort(entries);
  return Join(entries, ",");
}

}  // namespace

env::Routine<Result<const membership::Cluster*>> MemberChanges::CatchUp(env::Time deadline) {
  env::Future<Result<std::string>> read;
  const auto nothing = [](member::StoreCopy&) { return std::string(); };
  member::StoreHandle(host_, kFirstGroup).Read(deadline, nothing, read.Setter());
  const Result<std::string> fresh = co_await read;
  if (fresh.ok()) co_return &host_.group().cluster();
  co_return Status(StatusCode::kUnavailable,
                   "the cluster has no leader, so its members cannot change. Start those that have "
                   "data, and mount the disks of the others. If a majority has lost its data for "
                   "good, run `cairn recover` on a survivor");
}

bool MemberChanges::Reaches(NodeId id) const {
  return id == host_.self() || std::ranges::any_of(host_.peer_stats(), [id](const auto& peer) {
           return peer.peer == id && peer.connected;
         });
}

MemberChanges::Outcome MemberChanges::Carry(Plan plan, env::Time deadline) {
  for (bool proposed = false;; proposed = true) {
    const Result<const membership::Cluster*> cluster = co_await CatchUp(deadline);
    if (!cluster.ok()) co_return cluster.status();
    Changed answer{.changed = proposed};
    const Result<std::string> command = plan(**cluster, &answer);
    if (!command.ok()) co_return command.status();
    if (command->empty()) co_return answer;
    const auto propose = [bytes = *command, deadline](member::StoreCopy& first,
                                                      member::StoreHandle::Done<std::string> back) {
      // New addresses do not change the Raft configuration.
      if (bytes.starts_with(static_cast<char>(command::Kind::kMemberUpdate)))
        return first.replica().Propose(bytes, deadline, std::move(back));
      first.replica().ProposeConfChange(bytes, deadline, std::move(back));
    };
    env::Future<Result<std::string>> reply;
    member::StoreHandle(host_, kFirstGroup).Post<std::string>(deadline, propose, reply.Setter());
    const Result<std::string> applied = co_await reply;
    answer.changed = true;
    if (applied.ok()) co_return answer;
    if (!MayPassSoon(applied.status()) || host_.executor().Now() + kLeastAttempt > deadline)
      co_return Explained(applied.status());
    co_await env::Sleep(host_.executor(), kBetweenAttempts);
  }
}

// A member publishes its name when it has started.
bool MemberChanges::IsCalled(const membership::Member& member, const std::string& name) const {
  if (!member.name.empty()) return member.name == name;
  const auto is_listed = [&](const membership::Member& m) {
    return m.id == member.id && m.name == name;
  };
  return std::ranges::any_of(host_.options().listed, is_listed) ||
         membership::WasAddedAs(host_.options().cluster, member, name);
}

Status MemberChanges::CheckIsFree(const membership::Cluster& cluster, const Who& who,
                                  NodeId except) const {
  for (const membership::Member& other : cluster.Members()) {
    if (other.id == except) continue;
    if (membership::UsesAnyOf({other}, except, who.peer_urls)) {
      return Cannot("the member " + Quoted(NameOrId(other)) +
                    " has this peer URL; give it another with `cairn member update`, or remove it");
    }
    if (!who.name.empty() && IsCalled(other, who.name)) {
      return Cannot(
          "the member " + Quoted(who.name) + " exists, at " + Join(other.peer_urls, ",") +
          ". Choose another name. If it has moved and lost its data, run `cairn member replace " +
          who.name + " --peer-urls=" + Join(who.peer_urls, ",") + "`");
    }
  }
  return OkStatus();
}

MemberChanges::Outcome MemberChanges::Find(std::string name_or_id, env::Time deadline) {
  const auto plan = [this, name = std::move(name_or_id)](const membership::Cluster& cluster,
                                                         Changed* answer) -> Result<std::string> {
    for (const membership::Member& member : cluster.Members()) {
      const bool called = IsCalled(member, name);
      if (!called && log::Hex(member.id.value) != name) continue;
      if (answer->member.id != kNobody)
        return Cannot("several members are called " + Quoted(name) + "; give the id of one");
      answer->member = {member.id, called ? name : member.name, member.peer_urls,
                        member.is_learner};
    }
    if (answer->member.id != kNobody) return std::string();
    answer->member.id = NodeId(std::strtoull(name.c_str(), nullptr, 16));
    if (log::Hex(answer->member.id.value) == name && cluster.Removed(answer->member.id))
      return std::string();
    return NoSuchMember(name);
  };
  return Carry(plan, deadline);
}

MemberChanges::Outcome MemberChanges::Add(Who who, env::Time deadline) {
  const auto plan = [this, who](const membership::Cluster& cluster,
                                Changed* answer) -> Result<std::string> {
    Who& added = answer->member = who;
    if (Status s = NormalizeUrls(&added.peer_urls); !s.ok()) return s;
    if (who.name.find_first_of(",=") != std::string::npos ||
        monitor::Printable(who.name) != who.name)
      return Invalid("a member's name may not have a comma, an equals sign or a control character");
    const std::vector<membership::Member> members = cluster.Members();
    const auto there = std::ranges::find_if(members, [&](const membership::Member& m) {
      return m.peer_urls == added.peer_urls && (m.name.empty() || m.name == who.name);
    });
    added.id =
        there != members.end() ? there->id : membership::NextId(cluster, who.name, added.peer_urls);
    answer->initial_cluster = InitialClusterWith(cluster, added);
    if (there != members.end()) return std::string();
    if (Status s = CheckIsFree(cluster, added, kNobody); !s.ok()) return s;
    return membership::AddCommand(added.id, added.peer_urls, who.learner);
  };
  return Carry(plan, deadline);
}

MemberChanges::Outcome MemberChanges::Remove(NodeId id, env::Time deadline) {
  const auto plan = [id](const membership::Cluster& cluster, Changed*) -> Result<std::string> {
    if (cluster.Removed(id)) return std::string();
    if (!cluster.Find(id)) return NoSuchMember(log::Hex(id.value));
    if (cluster.Members().size() == 1) return Cannot("a cluster cannot remove its only member");
    return membership::RemoveCommand(id);
  };
  return Carry(plan, deadline);
}

MemberChanges::Outcome MemberChanges::Replace(Who who, env::Time deadline) {
  if (Status s = NormalizeUrls(&who.peer_urls); !s.ok()) co_return s;
  const Plan remove = [this, who](const membership::Cluster& cluster,
                                  Changed*) -> Result<std::string> {
    if (cluster.Removed(who.id)) return std::string();
    const std::optional<membership::Member> old = cluster.Find(who.id);
    if (!old) return NoSuchMember(log::Hex(who.id.value));
    if (Reaches(who.id)) {
      return Cannot(
          "the member " + Quoted(NameOrId(*old)) +
          " runs, and has data. To replace it all the same, stop it, and empty its data directory");
    }
    if (Status s = CheckIsFree(cluster, who, who.id); !s.ok()) return s;
    if (old->peer_urls == who.peer_urls && !membership::HasRun(*old, cluster.FirstMembers()))
      return std::string();
    return membership::RemoveCommand(who.id);
  };
  const Result<Changed> removed = co_await Carry(remove, deadline);
  if (!removed.ok()) co_return removed;
  Outcome adding = Add(who, host_.executor().Now() + kToFinishReplacement);
  const Result<Changed> added = co_await adding;
  if (added.ok()) co_return added;
  co_return Cannot(
      "the old member is removed, but the new one is not added: " + added.status().message() +
      ". Then run `cairn member add " + (who.name.empty() ? "NAME" : who.name) +
      " --peer-urls=" + Join(who.peer_urls, ",") + "`");
}

MemberChanges::Outcome MemberChanges::Promote(NodeId id, env::Time deadline) {
  const auto plan = [id](const membership::Cluster& cluster, Changed*) -> Result<std::string> {
    const std::optional<membership::Member> member = cluster.Find(id);
    if (!member) return NoSuchMember(log::Hex(id.value));
    return member->is_learner ? membership::PromoteCommand(id) : std::string();
  };
  return Carry(plan, deadline);
}

MemberChanges::Outcome MemberChanges::Update(const Who& who, env::Time deadline) {
  const auto plan = [this, who](const membership::Cluster& cluster,
                                Changed*) -> Result<std::string> {
    Who moved{.id = who.id, .peer_urls = who.peer_urls};
    if (Status s = NormalizeUrls(&moved.peer_urls); !s.ok()) return s;
    const std::optional<membership::Member> member = cluster.Find(who.id);
    if (!member) return NoSuchMember(log::Hex(who.id.value));
    if (member->peer_urls == moved.peer_urls) return std::string();
    if (Status s = CheckIsFree(cluster, moved, who.id); !s.ok()) return s;
    return membership::UpdateCommand(who.id, moved.peer_urls);
  };
  return Carry(plan, deadline);
}

}  // namespace cairn::members
