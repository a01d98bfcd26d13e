// Host: the parts that a process has once, whatever its groups: the log, the transport, the
// addresses of its peers and the scrubber. It opens its group and passes messages to it. Today
// there is one group, which also holds the cluster's membership.
//
// The process makes one Host on the real world, and the simulator makes several on simulated ones.
// So simulations run the code that ships.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/env/env.h"
#include "src/member/group_member.h"
#include "src/member/member_log.h"
#include "src/member/member_options.h"
#include "src/member/peer_book.h"
#include "src/member/rehearsal.h"
#include "src/member/scrubber.h"
#include "src/transport/transport.h"

namespace cairn::member {

class Host final : private transport::Receiver {
 public:
  // Opens the log and the state, listens for peers and begins to take part. A damaged state is
  // replaced while the member runs (docs/damage.md). DataLoss: the disk has damage that this member
  // cannot repair, and nothing was changed.
  static Result<std::unique_ptr<Host>> Open(env::Env env, MemberOptions options);

  GroupMember& group() { return *group_; }
  wal::Wal& wal() { return log_->wal(); }
  const transport::Transport& transport() const { return *transport_; }
  const ScrubStats& scrub_stats() const { return scrubber_->stats(); }

  // See src/transport/notice.h. They also flow when the replica has stopped.
  using NoticeObserver = std::function<void(NodeId from, uint8_t kind, std::string_view payload)>;
  void SetNoticeObserver(NoticeObserver observer) { notice_observer_ = std::move(observer); }
  bool SendNotice(NodeId to, uint8_t kind, std::string payload) {
    return sender().Send(to, transport::Channel::kControl, {kind, std::move(payload), {}});
  }

 private:
  Host(env::Env env, MemberOptions options);
  Status Start();
  Status Listen(GroupState& state);
  Status OpenGroup(std::unique_ptr<GroupState> state);
  transport::Sender& sender() { return interposed_ ? *interposed_ : *transport_; }
  std::optional<env::Time> ConnectedSince(NodeId peer) const;
  void Rehearse();
  void FollowMembers();
  void StartScrubber();

  // Checks whether this process is still a member, and whether others vote.
  void LookAtMembers();
  void NoteWhetherAlone();
  void OnRemoved(const std::string& how);
  void EndForGood(std::string_view why);

  void OnFrame(NodeId from, uint8_t kind, SharedBytes payload) override;
  void OnPeerConnected(NodeId peer) override;
  void OnPeerDisconnected(NodeId peer, const Status& why) override;
  Stranger OnStranger(NodeId node, const std::vector<std::string>& urls) override;
  void OnAnnounced(NodeId node, const std::vector<std::string>& urls) override;
  void OnRemovedBy(NodeId peer) override;
  void OnSoughtByAnotherCluster(NodeId node) override;

  const env::Env env_;
  const MemberOptions options_;
  const env::Time began_;
  env::TurnTask look_at_members_;
  bool removed_ = false;
  NoticeObserver notice_observer_;
  // Declared in order of creation; each uses only those above it.
  std::unique_ptr<MemberLog> log_;
  std::unique_ptr<transport::Transport> transport_;
  std::unique_ptr<transport::Sender> interposed_;  // null unless the options ask for it
  std::unique_ptr<GroupMember> group_;
  std::unique_ptr<Rehearsal> rehearsal_;  // null: there is no version to rehearse
  std::unique_ptr<PeerBook> peer_book_;
  std::unique_ptr<Scrubber> scrubber_;
};

}  // namespace cairn::member
