#include "tests/model/fingerprint.h"

#include <algorithm>
#include <vector>

#include "src/base/wire.h"
#include "src/raft/codec.h"
#include "src/raft/core.h"

namespace cairn::raft {
namespace {

void Put(WireWriter& w, EntryId id) {
  w.Varint(id.term.value);
  w.Varint(id.index.value);
}

void Put(WireWriter& w, const Message& m) {
  const EncodedMessage encoded = Encode(kFirstGroup, m);
  w.String(encoded.head);
  for (const SharedBytes& piece : encoded.body) w.Bytes(piece.view());
}

void Put(WireWriter& w, const Log& log) {
  Put(w, log.base());
  for (const LogIndex i : {log.last_index(), log.handed_index(), log.stable_index(),
                           log.commit_index(), log.applying_index(), log.applied_index()}) {
    w.Varint(i.value);
  }
  for (const TermRun& run : log.runs()) Put(w, {run.term, run.first});
}

void Put(WireWriter& w, const Writes& writes) {
  w.Varint(writes.in_flight());
  for (size_t i = 0; i < writes.in_flight(); ++i) w.Varint(writes.stable_by(i).value);
  w.U8(writes.term_and_vote_unwritten());
  const std::optional<size_t> by = writes.term_and_vote_by();
  w.Varint(by.has_value() ? *by + 1 : 0);
}

void Put(WireWriter& w, const Ballot& ballot) {
  auto votes = ballot.votes();
  std::ranges::sort(votes);
  for (const auto& [id, granted] : votes) w.Varint(id.value << 1 | (granted ? 1 : 0));
}

void Put(WireWriter& w, const tracker::Progress& p) {
  w.Varint(p.id.value);
  for (const LogIndex i : {p.match, p.next, p.sent, p.commit_sent, p.match_at_heartbeat}) {
    w.Varint(i.value);
  }
  w.U8(static_cast<uint8_t>(p.state));
  w.Varint(p.round_acked);
  w.Varint(p.inflights.messages());
  w.U8(static_cast<uint8_t>(p.probe_sent | p.verify << 1 | p.stalled << 2 | p.caught_up << 3 |
                            p.leaving << 4 | p.snapshot_asked << 5 | p.pace.left_out() << 6));
  if (p.snapshot.has_value()) Put(w, p.snapshot->last);
}

struct RoleWriter {
  WireWriter& w;

  void operator()(const Follower& f) {
    w.Varint(f.leader.value);
    w.Varint(f.verified.value);
    w.Varint(f.promised.value);
    w.U8(f.ack_due);
    w.Varint(f.ack_round);
    for (const AppendEntries& a : f.early.all()) {
      Put(w, a.prev);
      w.Varint(a.entries.size());
      w.Varint(a.commit.value);
    }
  }
  void operator()(const PreCandidate& c) { Put(w, c.ballot); }
  void operator()(const Candidate& c) { Put(w, c.ballot); }
  void operator()(const Leader& l) {
    w.Varint(l.term_start.value);
    w.Varint(l.round);
    for (const tracker::Progress& p : l.tracker.all()) Put(w, p);
    for (size_t i = 0; i < l.reads.size(); ++i) {
      w.Varint(l.reads[i].index.value);
      w.Varint(l.reads[i].round);
    }
    w.Varint(l.transfer.has_value() ? l.transfer->to.value : 0);
  }
};

}  // namespace

void Fingerprint::Append(const RawNode& node, std::string* to) {
  const RawNode::Core& core = *node.core_;
  WireWriter w(to);
  w.Varint(core.term.value);
  w.Varint(core.vote.value);
  Put(w, core.log);
  Put(w, core.noted);
  Put(w, core.writes);
  w.Varint(core.everywhere.value);
  for (const auto& c : core.confs.all()) {
    w.Varint(c.index.value);
    conf_change::PutConfState(w, c.conf);
  }
  w.Varint(core.promises.size());
  for (const Message& m : core.promises) Put(w, m);
  w.U8(static_cast<uint8_t>(core.role.index()));
  std::visit(RoleWriter{w}, core.role);
}

}  // namespace cairn::raft
