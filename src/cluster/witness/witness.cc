#include "src/cluster/witness/witness.h"

#include <algorithm>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/log.h"
#include "src/cluster/membership/addresses.h"
#include "src/cluster/membership/majority_clock.h"
#include "src/cluster/membership/peer_advice.h"
#include "src/net/transport/notice.h"
#include "src/raft/codec.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/replication/replica/frame_kind.h"

namespace cairn::witness {

Witness::Witness(env::Env env, Options options)
    : env_(env),
      options_(std::move(options)),
      incarnation_(env.executor.random().Next()),
      lineage_(env, env::ParentOf(options_.log_folder)) {}

Result<std::unique_ptr<Witness>> Witness::Open(env::Env env, Options options) {
  std::unique_ptr<Witness> witness(new Witness(env, std::move(options)));
  if (Status s = witness->lineage_.Load(); !s.ok()) return s;
  Status opened = witness->OpenLog();
  if (opened.code() == StatusCode::kDataLoss) {
    if (Status s = witness->PutLogAside(opened); !s.ok()) return s;
    opened = witness->OpenLog();
  }
  if (!opened.ok()) return opened;
  if (Status s = witness->Listen(); !s.ok()) return s;
  return witness;
}

Status Witness::OpenLog() {
  wal::Options options;
  options.directory = options_.log_folder;
  options.segment_bytes = options_.segment_bytes;
  options.go_on_without_data = true;  // mends a head from its copy
  auto wal = wal::Wal::Open(env_, options);
  if (!wal.ok()) return wal.status();
  wal_ = *std::move(wal);
  return OkStatus();
}

// A single rename does it, so a crash never leaves a part of the log in use.
Status Witness::PutLogAside(const Status& why) {
  const std::string aside = options_.log_folder + ".damaged";
  log::Error("the log is damaged; this witness votes again once the others have readmitted it",
             {{"error", why}, {"put-aside", aside}});
  if (Status s = env::RemoveTree(env_.files, aside); !s.ok()) return s;
  if (Status s = env_.files.Rename(options_.log_folder, aside); !s.ok()) return s;
  return env_.files.SyncDirectory(env::ParentOf(aside));
}

Status Witness::Listen() {
  transport::Options options;
  options.cluster = options_.cluster;
  options.self = options_.replica.self;
  options.self_name = options_.name;
  options.advice = membership::PeerAdvice();
  options.self_urls = options_.self_urls;
  options.listen = options_.listen;
  options.formats = {version::kManyGroups.value, options_.highest_version.value};
  options.agreed_format = [] { return version::kOldestServed.value; };
  auto transport = transport::CreateWithGate(env_, std::move(options), this, this);
  if (!transport.ok()) return transport.status();
  transport_ = *std::move(transport);
  voters_ = std::make_unique<Voters>(env_.executor, options_.replica, *wal_, *transport_,
                                     [this](const Status& why) { OnFailure(why); });
  lineage_.SetHistory(voters_->status().noted != raft::EntryId());
  for (const membership::Member& member : options_.members) {
    if (member.id != options_.replica.self) Dial(member.id, member.peer_urls);
  }
  OnTimer();
  return OkStatus();
}

// ---- The other members ----

void Witness::OnTimer() {
  // Each greeting takes the leader one step towards admitting a new witness. The haste must end,
  // because the leader may refuse it for good.
  const bool hasty = hasty_greetings_ > 0 && voters_->status().noted == raft::EntryId();
  if (hasty) hasty_greetings_ -= 1;
  const replica::Options& timing = options_.replica;
  const env::Duration pause = hasty ? timing.heartbeat_interval : timing.election_timeout;
  timer_.After(pause, [this] { OnTimer(); });
  const std::optional<Roster>& roster = voters_->roster();
  for (const transport::PeerStats& peer : transport_->stats()) {
    if (peer.connected) {
      Greet(peer.peer);
    } else if (roster && std::ranges::count(roster->members, peer.peer) == 0) {
      transport_->RemovePeer(peer.peer);  // a member that is newer than the roster dials again
    }
  }
}

void Witness::Greet(NodeId peer) {
  if (!stopped_.ok()) return;
  const Greeting greeting{.incarnation = incarnation_,
                          .name = options_.name,
                          .speaks = {version::kManyGroups, options_.highest_version},
                          .roster = roster_checksum_,
                          .noted = voters_->status().noted};
  transport_->Send(peer, transport::Channel::kControl, {kGreetingFrame, Encode(greeting), {}});
}

bool Witness::Dial(NodeId node, const std::vector<std::string>& urls) {
  std::vector<env::Address> addresses = membership::AddressesOf(urls);
  if (addresses.empty()) return false;
  transport_->AddPeer(node, std::move(addresses));
  return true;
}

transport::Receiver::Stranger Witness::OnStranger(NodeId node,
                                                  const std::vector<std::string>& urls) {
  const bool room = transport_->stats().size() < raft::conf_change::kMaxMembers;
  return room && Dial(node, urls) ? Stranger::kAdded : Stranger::kUnknown;
}

Status Witness::Judge(NodeId, const transport::Lineage& theirs) const {
  if (!membership::Conflict(lineage(), theirs)) return OkStatus();
  return membership::DifferentClusters(lineage(), theirs);
}

// A witness never leads, so it need not remember proposals. It takes the first settled identity.
bool Witness::OnReceiving(const transport::Remote& from, uint8_t, const SharedBytes&) {
  if (!from.lineage) return false;
  if (lineage().settled) return true;
  if (from.lineage->settled) return lineage_.Adopt(*from.lineage).ok();
  if (membership::PredatesIdentity(*from.lineage)) lineage_.SetHistory(true);
  return true;
}

// Frames of other kinds are about data, and go to all members alike.
void Witness::OnFrame(NodeId from, uint8_t kind, SharedBytes payload) {
  if (!stopped_.ok()) return;
  if (replica::FrameKind{kind} == replica::FrameKind::kRaft) {
    auto decoded = raft::Decode(payload);
    if (decoded.ok() && decoded->message.from == from) {
      return voters_->OnMessage(decoded->group, std::move(decoded->message));
    }
    log::Warn("frame from a peer not understood, dropped", {{"peer", from}, {"kind", kind}});
  } else if (kind == kRosterFrame) {
    std::optional<Roster> roster = DecodeRoster(payload.view());
    if (!roster || roster->incarnation != incarnation_) return;
    roster_checksum_ = Checksum(payload.view());
    voters_->Follow(*std::move(roster));
  } else if (kind == transport::kClockQuestionNotice) {
    membership::MajorityClock::Answer(env_.executor, *transport_, from, payload.view());
  }
}

void Witness::OnPeerDisconnected(NodeId peer, const Status&) {
  if (stopped_.ok()) voters_->OnPeerLost(peer);
}

// ---- The end ----

// The log cannot be closed inside one of its completions.
void Witness::Stop(const Status& why, env::Task then) {
  stopped_ = why;
  timer_.Soon([this, task = std::move(then)]() mutable {
    voters_.reset();
    wal_.reset();
    task();
  });
}

void Witness::OnFailure(const Status& why) {
  if (!stopped_.ok()) return;
  Stop(why, [this] {
    const bool lost = stopped_.code() == StatusCode::kDataLoss;
    const Status failure = lost ? PutLogAside(stopped_) : stopped_;
    if (failure.ok()) return options_.restart();
    log::Error("this witness has stopped: repair its disk, and start it with an empty directory",
               {{"error", failure}});
  });
}

void Witness::OnRemovedBy(NodeId peer) {
  if (!stopped_.ok()) return;
  log::Warn("this witness was removed from the cluster and stops for good", {{"told-by", peer}});
  Stop({StatusCode::kUnavailable, "this witness was removed from the cluster"}, options_.removed);
}

}  // namespace cairn::witness
