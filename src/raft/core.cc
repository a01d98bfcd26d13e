#include "src/raft/core.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"

namespace cairn::raft {
namespace {

// The commit index at startup. The one in the HardState is only a hint: it may lag behind what was
// applied. After a torn write at the end of the log it may also exceed the last entry.
LogIndex InitialCommit(const Restored& r) {
  return std::max(std::min(r.hard_state.commit, r.log.last), r.applied);
}

}  // namespace

RawNode::Core::Core(const Config& config_in, const Restored& restored)
    : config(config_in),
      confs({config_in.witness ? LogIndex() : restored.applied, restored.conf}),
      term(restored.hard_state.term),
      vote(restored.hard_state.vote),
      log(config_in.witness ? Log({}, {}, {})
                            : Log(restored.log, InitialCommit(restored), restored.applied)),
      noted(config_in.witness ? restored.log.base : EntryId()),
      applying(config_in.max_committed_bytes),
      election_timer(config_in),
      clock{restored.clock},
      vote_promise(config_in.vote_promise, restored.hard_state.vote_promise, restored.clock),
      rejoin_nonce(restored.plea),
      commit_written(restored.hard_state.commit) {
  CHECK_NE(config.id, kNobody);
  CHECK_GT(config.heartbeat_ticks, 0u);
  CHECK_GT(config.election_ticks, config.heartbeat_ticks);
  CHECK_GT(config.max_inflight_messages, 0u);
  CHECK_GE(term, LastId().term);
  CHECK(!config.witness || restored.log.runs.empty(), "the log of a witness has no entries");
  CHECK(!leases() || (config.check_quorum && config.lease_drift_percent < 100));
  for (const Entry& e : restored.conf_entries) {
    CHECK(e.index > confs.index() && log.Holds(e.id()));
    ConfAppended(e);
  }
  confs.CommitTo(log.commit_index());
  election_timer.Reset(config);
}

void RawNode::Core::Promise(NodeId to, MessageBody body) {
  // Promises pile up only while the disk is slow to store a new term. Like any message, they may be
  // lost.
  constexpr size_t kMaxPromises = 1024;
  if (promises.size() < kMaxPromises) promises.push_back({config.id, to, term, std::move(body)});
}

NodeStatus RawNode::Core::status() const {
  NodeStatus s;
  s.id = config.id;
  s.term = term;
  s.vote = vote;
  s.leader = leader();
  s.role = role_kind();
  s.first_index = log.first_index();
  s.last_index = log.last_index();
  s.stable_index = log.stable_index();
  s.commit_index = log.commit_index();
  s.applying_index = log.applying_index();
  s.applied_index = log.applied_index();
  s.everywhere = everywhere;
  s.cache_bytes = log.cache_bytes();
  s.ignored_messages = ignored_messages;
  s.conf = conf();
  s.conf_index = confs.index();
  s.conf_committed = confs.committed();
  s.pleading = rejoin_nonce != 0;
  s.data_copies = DataCopies();
  s.one_copy_ticks = one_copy_ticks;
  s.noted = noted;
  s.log = {log.base(), log.last_index(), log.runs()};
  if (const auto* l = std::get_if<Leader>(&role)) {
    s.uncommitted_bytes = l->uncommitted_bytes;
    s.lease_valid = LeaseHolds(*l);
    if (l->transfer.has_value()) s.transfer_to = l->transfer->to;
    s.peers.reserve(l->tracker.all().size());
    for (const tracker::Progress& p : l->tracker.all()) {
      const bool self = p.id == config.id;
      s.peers.push_back({p.id, p.match, self ? log.last_index().Next() : p.next,
                         self ? ProgressState::kReplicate : p.state,
                         self || now - p.last_heard < config.election_ticks,
                         p.state == ProgressState::kSnapshot, self || p.caught_up, p.leaving,
                         p.without_lease, p.witness, p.pace.left_out()});
    }
  }
  return s;
}

}  // namespace cairn::raft
