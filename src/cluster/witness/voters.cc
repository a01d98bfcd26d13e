#include "src/cluster/witness/voters.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/raft/codec.h"
#include "src/replication/replica/frame_kind.h"
#include "src/replication/replica/reads/read_lease_clock.h"

namespace cairn::witness {

Voters::Voters(env::Executor& executor, const replica::Options& options, wal::Wal& wal,
               transport::Sender& sender, std::function<void(const Status&)> failed)
    : executor_(executor),
      options_(options),
      wal_(wal),
      sender_(sender),
      failed_(std::move(failed)),
      started_(replica::ReadLeaseClock::Read(executor)),
      turn_(executor, [this] { RunTurn(); }) {
  for (const GroupId group : wal_.Groups()) {
    if (group == kHorizonGroup) {
      horizon_ = GroupId(wal_.Recovered(group).hard_state.term.value);
    } else {
      Open(group, /*rejoins=*/false);
    }
  }
  if (!voters_.contains(kFirstGroup)) Open(kFirstGroup, /*rejoins=*/true);
}

// ---- Groups begin and end ----

// Null: this witness does not serve the group.
Voters::Voter* Voters::Find(GroupId group) {
  if (const auto known = voters_.find(group); known != voters_.end()) return &known->second;
  if (group == kHorizonGroup || (roster_ && roster_->HasEnded(group))) return nullptr;
  if (voters_.size() + ending_ + 1 < wal_.max_groups()) {
    return &Open(group, /*rejoins=*/!horizon_ || group <= *horizon_);
  }
  if (full_limit_.Allow(executor_.Now())) {
    log::Error("this witness has no room for more stores: the others need both machines",
               {{"stores", voters_.size()}});
  }
  return nullptr;
}

Voters::Voter& Voters::Open(GroupId group, bool rejoins) {
  if (MUTATION("witness-without-rejoin")) rejoins = false;
  raft::Config config = replica::CoreConfig(options_, /*seed=*/0);
  config.witness = true;
  const wal::GroupState state = wal_.Recovered(group);
  raft::Restored restored{state.hard_state, {}, state.log, {}};
  restored.plea = rejoins ? executor_.random().Next() | 1 : 0;
  restored.clock = started_;
  Voter voter{raft::RawNode(config, restored), rejoins, executor_.Now()};
  return voters_.emplace(group, std::move(voter)).first->second;
}

// A group that is younger than the first roster cannot have been in an earlier log. A member that
// has missed the end of a group may still ask for votes in it. So the horizon passes the group
// before the log forgets it.
void Voters::Follow(Roster roster) {
  if (stopped_ || (roster_ && roster.map_version < roster_->map_version)) return;
  roster_ = std::move(roster);
  std::vector<GroupId> ended;
  for (const auto& [group, voter] : voters_) {
    if (roster_->HasEnded(group)) ended.push_back(group);
  }
  if (horizon_ && ended.empty()) return;
  for (const GroupId group : ended) voters_.erase(group);
  ending_ += ended.size();
  horizon_ = horizon_ ? std::max(*horizon_, ended.back()) : roster_->last_group;
  const raft::HardState horizon{Term(horizon_->value), kNobody, {}};
  wal_.Append({kHorizonGroup, horizon, {}}, [this, ended](const Status& written) {
    if (!Works(written)) return;
    for (const GroupId group : ended) {
      wal_.End(group, [this](const Status& forgotten) {
        if (Works(forgotten)) ending_ -= 1;
      });
    }
  });
}

// ---- Inputs ----

void Voters::OnMessage(GroupId group, raft::Message message) {
  Voter* voter = stopped_ ? nullptr : Find(group);
  if (voter == nullptr) return;
  TellTime(*voter);
  const bool heartbeat = std::holds_alternative<raft::Heartbeat>(message.body);
  if (heartbeat && message.term >= voter->node.term()) voter->heard = executor_.Now();
  voter->node.Step(std::move(message));
  Touch(group);
}

void Voters::OnPeerLost(NodeId peer) {
  for (auto& [group, voter] : voters_) {
    TellTime(voter);
    voter.node.Step(raft::PeerLost{peer});
  }
}

// Ticks beyond an election timeout change nothing for a witness.
void Voters::TellTime(Voter& voter) {
  const env::Duration tick = options_.heartbeat_interval / options_.ticks_per_heartbeat;
  const int64_t passed = (executor_.Now() - voter.ticked) / tick;
  voter.ticked = voter.ticked + passed * tick;
  for (int64_t i = std::min<int64_t>(passed, options_.election_timeout / tick); i > 0; --i) {
    voter.node.Step(raft::Tick{});
  }
  voter.node.Step(raft::Clock{replica::ReadLeaseClock::Read(executor_)});
}

void Voters::Touch(GroupId group) {
  touched_.insert(group);
  turn_.Request();
}

// ---- Outputs ----

void Voters::RunTurn() {
  for (const GroupId group : std::exchange(touched_, {})) {
    const auto voter = voters_.find(group);
    if (voter == voters_.end()) continue;
    while (!stopped_ && voter->second.node.HasReady()) HandleReady(group, voter->second);
  }
}

void Voters::HandleReady(GroupId group, Voter& voter) {
  raft::Ready ready = voter.node.TakeReady();
  if (ready.promises_lost) {
    Works({StatusCode::kDataLoss, "a leader knows of an acknowledgement that the log has lost"});
    return;
  }
  Send(group, ready.messages);
  if (!ready.persist) return;
  // A rejoining voter promises nothing, and the first id that it notes is its readmission.
  voter.unwritten = voter.unwritten && !ready.persist->reset;
  if (voter.unwritten) return OnDurable(group, *ready.persist);
  wal::Write write{group, ready.persist->hard_state, {}, /*sync=*/true, ready.persist->reset};
  wal_.Append(std::move(write),
              [this, group, persist = *std::move(ready.persist)](const Status& written) {
                if (Works(written)) OnDurable(group, persist);
              });
}

void Voters::OnDurable(GroupId group, const raft::Persist& persist) {
  const auto voter = voters_.find(group);
  if (voter == voters_.end()) return;
  Send(group, persist.messages);
  voter->second.node.Step(raft::Appended{persist.id, persist.term});
  Touch(group);
}

void Voters::Send(GroupId group, const std::vector<raft::Message>& messages) {
  for (const raft::Message& message : messages) {
    sender_.Send(
        message.to, transport::Channel::kControl,
        {static_cast<uint8_t>(replica::FrameKind::kRaft), raft::Encode(group, message).head, {}});
  }
}

bool Voters::Works(const Status& written) {
  if (!written.ok() && !std::exchange(stopped_, true)) failed_(written);
  return !stopped_;
}

VotersStatus Voters::status() const {
  VotersStatus status;
  for (const auto& [group, voter] : voters_) {
    const raft::NodeStatus node = voter.node.status();
    const bool led = executor_.Now() - voter.heard < options_.election_timeout;
    if (!node.pleading) status.groups += 1;
    if (node.pleading && (led || group == kFirstGroup)) status.rejoining += 1;
    if (group != kFirstGroup) continue;
    status.term = node.term;
    status.leader = led ? node.leader : kNobody;
    status.noted = node.noted;
  }
  return status;
}

}  // namespace cairn::witness
