// LineageKeeper: keeps the data of different clusters apart, and new formats away from old programs.
// docs/internals/leadership.md#a-clusters-identity has the reasons for these rules:
//
// - A leader of the first group proposes an identity. A member records it before it takes that
//   leader's entries. It is settled when the leader commits one of them.
//
// - A candidate counts no vote of a member that has run in its cluster and lacks the identity. That
//   member has lost its data, and would vote for any log.
//
// - A member records a format version before its logs can hold anything of that version. It sends
//   no entries to a program that does not speak the recorded version.
//
// It belongs to the main loop, and knows the first group by its FirstGroupStatus.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>

#include "src/cluster/member/first_group_status.h"
#include "src/cluster/member/member_options.h"
#include "src/cluster/membership/lineage.h"
#include "src/env/log_limit.h"
#include "src/net/transport/gate.h"

namespace cairn::member {

class LineageKeeper final : public transport::Gate {
 public:
  struct Parts {
    std::function<Status()> lock_out_old_programs;  // see Host::Open
    std::function<void(const Status& why)> stop_first_group;
    std::atomic<uint64_t>& identity;         // the keeper sets it once it is settled
    std::atomic<uint32_t>& required_format;  // and keeps this at RequiredFormat()
  };

  // The references outlive the keeper.
  LineageKeeper(env::Env env, const MemberOptions& options, const FirstGroupStatus& first,
                Parts parts);

  // FailedPrecondition: the logs may hold a format that this program does not speak.
  Status Load();
  // Sets the options about formats, and returns the gate for the transport.
  transport::Gate* Guard(transport::Options& options);
  // Call it when the first group has started.
  void OnOpened();
  // Call it after each later change of the status. That comes before a new leader's first message, and
  // before any message that tells of a commit.
  void Lead();
  // Whether this member leads, and its log has no entry whose commit would settle the identity.
  bool NeedsEntry() const;
  // Call it when an entry has raised the version, before anything else reaches the log.
  void OnAgreed(version::Version agreed);
  version::Version agreed() const { return agreed_; }

  const transport::Lineage& lineage() const override { return file_.get(); }
  Status Judge(NodeId peer, const transport::Lineage& theirs) const override;
  bool OnSending(const transport::Frame& frame) override;
  bool OnReceiving(const transport::Remote& from, uint8_t kind,
                   const SharedBytes& payload) override;

 private:
  bool Leads() const;
  bool HasSeen(NodeId peer) const;
  bool MayHaveLostData(NodeId peer, const transport::Lineage& theirs) const;
  bool RefuseVote(NodeId peer, const transport::Lineage& theirs, const SharedBytes& payload);
  Status Noted(Status recorded);
  bool LearnFrom(const transport::Lineage& theirs);
  bool FollowLeader(const transport::Lineage& theirs, const SharedBytes& payload);
  bool RecordAgreedFormat();
  bool RecordFormat(uint32_t format);
  uint32_t RequiredFormat() const;

  env::Executor& executor_;
  const MemberOptions& options_;
  const FirstGroupStatus& first_;
  const Parts parts_;
  membership::LineageFile file_;
  version::Version agreed_ = version::kFirst;
  std::map<NodeId, uint32_t> older_;  // the highest format of each peer with an older program
  Term led_;                          // the last term in which this member led
  Term proposed_;                     // the last term in which it proposed the identity
  LogIndex settles_at_;               // the first entry that it sent only after that
  env::LogLimit refused_votes_;
};

}  // namespace cairn::member
