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
// It belongs to the main loop's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "src/cluster/member/member_options.h"
#include "src/cluster/membership/lineage.h"
#include "src/env/log_limit.h"
#include "src/net/transport/gate.h"

namespace cairn::member {

class GroupMember;

class LineageKeeper final : public transport::Gate {
 public:
  // `options` outlives the keeper. For `lock_out_old_programs`, see Host::Open.
  LineageKeeper(env::Env env, const MemberOptions& options,
                std::function<Status()> lock_out_old_programs);

  // FailedPrecondition: the logs may hold a format that this program does not speak.
  Status Load();
  // Sets the options about formats, and returns the gate for the transport.
  transport::Gate* Guard(transport::Options& options);
  // Call it when the first group has started, and with null before that closes.
  void Follow(GroupMember* first);
  // Call it inside the entry that raises the version. False: the disk has failed.
  bool RecordAgreedFormat();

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
  void Lead();
  void Poll();
  bool LearnFrom(const transport::Lineage& theirs);
  bool FollowLeader(const transport::Lineage& theirs, const SharedBytes& payload);
  bool RecordMixed();
  bool RecordFormat(uint32_t format);
  uint32_t RequiredFormat() const;
  bool OnSendingToOlder(NodeId peer, const transport::Frame& frame);

  const MemberOptions& options_;
  const std::function<Status()> lock_out_old_programs_;
  membership::LineageFile file_;
  GroupMember* first_ = nullptr;
  std::map<NodeId, uint32_t> older_;  // the highest format of each peer with an older program
  Term led_;                          // the last term in which this member led
  Term proposed_;                     // the last term in which it proposed the identity
  LogIndex settles_at_;               // the first entry that it sent only after that
  env::LogLimit refused_votes_;
};

}  // namespace cairn::member
