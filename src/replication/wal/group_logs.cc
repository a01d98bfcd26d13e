#include "src/replication/wal/group_logs.h"

#include <utility>

#include "src/base/check.h"

namespace cairn::wal {

GroupLogs::GroupLogs(std::map<GroupId, GroupLog> recovered) {
  for (auto& [id, log] : recovered) {
    Group& group = groups_[id];
    group.recorded = Recorded{log.hard_state(), log.base(), log.last()};
    group.log = std::move(log);
    Recount(group);
  }
}

GroupLog* GroupLogs::Find(GroupId group) {
  const auto it = groups_.find(group);
  return it == groups_.end() || it->second.ending ? nullptr : &it->second.log;
}

const GroupLog* GroupLogs::Find(GroupId group) const {
  const auto it = groups_.find(group);
  return it == groups_.end() || it->second.ending ? nullptr : &it->second.log;
}

std::vector<GroupId> GroupLogs::Ids() const {
  std::vector<GroupId> ids;
  for (const auto& [id, group] : groups_) {
    if (!group.ending) ids.push_back(id);
  }
  return ids;
}

void GroupLogs::Append(const Write& write) {
  Group& group = groups_[write.group];
  CHECK(!group.ending, "a group begins again only when its end is durable");
  GroupLog& log = group.log;
  if (write.hard_state) {
    CHECK_GE(write.hard_state->term, log.hard_state().term);
    log.SetHardState(*write.hard_state);
  }
  if (write.reset) {
    log.Reset(*write.reset);
    // Until this is written, a restart needs the old entries.
    ++group.resets_waiting;
    cut_.insert(write.group);
    Recount(group);
  }
  if (write.entries.empty()) return;
  CHECK(log.MayAppend(write.entries[0].index, write.entries[0].term),
        "a gap, or a term that falls");
  log.Truncate(write.entries[0].index);
  for (const raft::Entry& entry : write.entries) {
    CHECK_EQ(entry.index, log.last().Next());
    CHECK_GE(entry.term, log.last_term());
    log.Extend(entry.term, entry.type);
  }
}

void GroupLogs::End(GroupId id) {
  Group& group = groups_.at(id);
  group.ending = true;
  group.log = GroupLog();
  Recount(group);
  cut_.insert(id);  // until the end is written, a restart needs the entries
}

bool GroupLogs::MaybeCut(GroupId group, raft::EntryId upto) {
  GroupLog* log = Find(group);
  if (upto == (log == nullptr ? raft::EntryId() : log->base())) return false;
  CHECK(log != nullptr && log->Holds(upto), "a cut names an entry that the log holds");
  log->Cut(upto);
  Recount(groups_.at(group));
  cut_.insert(group);
  return true;
}

void GroupLogs::AddStates(RecordBuilder* builder) const {
  for (const auto& [id, group] : groups_) {
    if (!group.recorded) continue;
    builder->AddState(id, group.recorded->hard_state, group.recorded->base, group.recorded->last);
  }
}

void GroupLogs::OnRecorded(const Write& write, uint64_t segment, uint64_t offset, uint64_t bytes) {
  Group& group = groups_[write.group];
  if (!group.recorded) group.recorded.emplace();
  Recorded& recorded = *group.recorded;
  if (write.hard_state) recorded.hard_state = *write.hard_state;
  if (write.reset) {
    --group.resets_waiting;
    recorded.base = *write.reset;
    recorded.last = write.reset->index;
  }
  if (write.entries.empty()) return;
  recorded.last = write.entries.back().index;
  if (group.resets_waiting > 0 || group.ending) return;  // the log no longer holds them
  group.log.Place(
      {write.entries[0].index, static_cast<uint32_t>(segment), static_cast<uint32_t>(offset)},
      bytes);
  Recount(group);
}

void GroupLogs::OnEndRecorded(GroupId id) {
  groups_.erase(id);
  cut_.erase(id);
}

// A cut is written only after the entry that it names. Until then the disk may hold another entry
// at this index, whose replacement is still waiting. A reset is a write of its own.
void GroupLogs::AddCuts(const WriteQueue& queue, RecordBuilder* builder) {
  std::erase_if(cut_, [&](GroupId id) {
    Group& group = groups_.at(id);
    if (!group.recorded || group.resets_waiting > 0 || group.ending) return false;
    const raft::EntryId base = group.log.base();
    if (base == group.recorded->base) return true;
    if (base.index > group.recorded->last ||
        queue.FirstWaiting(id, base.index.Next()) <= base.index) {
      return false;
    }
    builder->AddCut(id, base);
    group.recorded->base = base;
    return true;
  });
}

uint64_t GroupLogs::FirstNeededSegment(uint64_t active) const {
  return needed_.empty() ? active : needed_.begin()->first;
}

void GroupLogs::Recount(Group& group) {
  const std::optional<uint32_t> lowest = group.log.LowestSegment();
  if (lowest == group.lowest) return;
  if (group.lowest && --needed_[*group.lowest] == 0) needed_.erase(*group.lowest);
  if (lowest) ++needed_[*lowest];
  group.lowest = lowest;
}

}  // namespace cairn::wal
