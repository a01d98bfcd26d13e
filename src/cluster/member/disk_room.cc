#include "src/cluster/member/disk_room.h"

#include <algorithm>
#include <utility>

#include "src/cluster/member/host_context.h"
#include "src/net/transport/notice.h"

namespace cairn::member {
namespace {

// With more free space than this, no store needs to be asked.
constexpr uint64_t kRoomyBytes = uint64_t{2} << 30;
constexpr env::Duration kCheckRoomyEvery = env::seconds(1);
constexpr env::Duration kCheckTightEvery = env::milliseconds(200);
// Outlasts a few lost notices.
constexpr env::Duration kFullFor = env::seconds(2);
// Some stores compact all the time, and each removal rewrites their files.
constexpr env::Duration kBetweenRemovals = env::seconds(5);
// A store that opens anew has forgotten the request.
constexpr env::Duration kAskToRemoveAgainAfter = env::seconds(60);

bool LacksRoom(GroupMember* group) {
  // The log may have a disk of its own.
  return group->replica().stopped().code() == StatusCode::kResourceExhausted;
}

// Stores with nothing in memory all give the same answer.
bool FindsDiskNearlyFull(GroupMember* group) {
  mvcc::Store& store = group->store();
  return (group->id() == kFirstGroup || store.durable() != store.applied()) &&
         store.DiskIsNearlyFull();
}

}  // namespace

DiskRoom::DiskRoom(HostLoop& host) : host_(host), timer_(host.executor()) {
  timer_.Soon([this] { Check(); });
}

void DiskRoom::OnNotice(NodeId from) { full_until_[from] = host_.executor().Now() + kFullFor; }

bool DiskRoom::Refuses(GroupMember& group) const {
  const bool full_here = group.store().DiskIsNearlyFull();
  if (!full_here && full_until_.empty()) [[likely]]
    return false;
  const std::vector<NodeId> voters = group.replica().status().conf.voters;
  const std::vector<transport::PeerStats> peers = host_.peer_stats();
  size_t full = 0, with_room = 0;
  for (const NodeId voter : voters) {
    const auto peer = std::ranges::find(peers, voter, &transport::PeerStats::peer);
    if (full_until_.contains(voter) || (voter == host_.self() && full_here)) {
      ++full;
    } else if (voter == host_.self() || (peer != peers.end() && peer->connected)) {
      ++with_room;
    }
  }
  return full > 0 && with_room <= voters.size() / 2;
}

void DiskRoom::Check() {
  const env::Time now = host_.executor().Now();
  std::erase_if(full_until_, [now](const auto& member) { return member.second <= now; });
  const auto space = host_.env().files.Space(host_.options().store_folder);
  const bool tight = space.ok() && space->free_bytes < kRoomyBytes;
  // At the same moments as the quotas, so that an idle process wakes up once.
  const env::Duration every = tight ? kCheckTightEvery : kCheckRoomyEvery;
  timer_.After(every - (now - env::Time()) % every, [this] { Check(); });

  const std::vector<GroupMember*> groups = host_.OpenGroups();
  const bool full = (tight && std::ranges::any_of(groups, FindsDiskNearlyFull)) ||
                    (!groups.empty() && LacksRoom(groups.front()));
  const NodeId self = host_.self();
  if (std::exchange(full_, full) && !full) full_until_.erase(self);
  if (full) {
    host_.context().TellAll(host_, [self](HostLoop& loop) { loop.disk_room().OnNotice(self); });
    for (const transport::PeerStats& peer : host_.peer_stats()) {
      host_.sender().Send(peer.peer, transport::Channel::kControl,
                          {transport::kNearlyFullNotice, {}, {}});
    }
  }
  if (!full_until_.contains(self)) return removing_.clear();
  for (GroupMember* group : groups) MakeRoom(*group);
}

// By itself a store waits until half of its versions are hidden.
void DiskRoom::MakeRoom(GroupMember& group) {
  mvcc::Store& store = group.store();
  const int64_t removed = store.removed_revision();
  if (!group.replica().health().ok() || removed >= store.compacted_revision()) return;
  const env::Time now = host_.executor().Now();
  if (const auto last = removing_.find(group.id()); last != removing_.end()) {
    const bool done = removed >= last->second.revision;
    if (now < last->second.since + (done ? kBetweenRemovals : kAskToRemoveAgainAfter)) return;
  }
  removing_[group.id()] = {store.compacted_revision(), now};
  store.RemoveHidden();
}

}  // namespace cairn::member
