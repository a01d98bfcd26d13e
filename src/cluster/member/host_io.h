// HostIo: the parts of a member that live on the main loop: the log, the transport, and what judges
// and finds its peers. It passes each frame to the loop that takes it. It never waits for a store.
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/member/first_group_status.h"
#include "src/cluster/member/host_loop.h"
#include "src/cluster/member/lineage_keeper.h"
#include "src/cluster/member/loops/loop_sender.h"
#include "src/cluster/member/member_log.h"
#include "src/cluster/member/peer_addresses.h"
#include "src/cluster/membership/introduction.h"
#include "src/net/bridge/bridges.h"
#include "src/net/transport/introduction_client.h"

namespace cairn::member {

class HostIo final : private transport::Receiver {
 public:
  // The network of `env` is that of the peers. For `lock_out_old_programs`, see Host::Open.
  HostIo(HostContext& context, env::Env env, std::function<Status()> lock_out_old_programs);
  // The steps of the start. `cluster` is the first group's.
  Status OpenLog();
  Status Listen(const membership::Cluster& cluster);
  void Start();

  MemberLog& log() { return *log_; }
  transport::Transport& transport() { return *transport_; }
  transport::Sender& sender() { return interposed_ ? *interposed_ : *transport_; }
  // Not Ok: the first group must write nothing until it opens again.
  const Status& first_refusal() const { return first_refusal_; }
  const DurationHistogram& syncs() const { return syncs_; }
  bool IsBridged(NodeId peer) const;

  // ---- Messages of the first group's loop

  void OnFirstGroupOpened(FirstGroupStatus status);
  void OnStatus(FirstGroupStatus status);
  LineageKeeper& lineage() { return lineage_; }
  void RefreshPeers();
  // Halts all loops, and runs HostHooks::removed.
  void OnRemoved(const std::string& how);

 private:
  HostLoop& main() const;
  std::string Introduce(const transport::Applicant* applicant);
  bridge::Routes BridgeRoutes() const;
  void StopFirstGroup(const Status& why);
  void OnLogDamaged(const Status& why);
  void EndForGood(std::string_view why);

  void OnFrame(NodeId from, uint8_t kind, SharedBytes payload) override;
  HostLoop& TakerOf(uint8_t kind, std::string_view payload) const;
  void OnPeerConnected(NodeId peer) override;
  void OnPeerDisconnected(NodeId peer, const Status& why) override;
  PeerQueue* NoteConnected(NodeId peer, bool connected);
  Stranger OnStranger(NodeId node, const std::vector<std::string>& urls) override;
  void TellOfStranger(NodeId node);
  void OnAnnounced(NodeId node, const std::vector<std::string>& urls) override {
    peer_addresses_->OnAnnounced(node, urls);
  }
  bool WasRemoved(NodeId node) const override { return first_.cluster->Removed(node); }
  void OnRemovedBy(NodeId peer) override;
  void OnSoughtByAnotherCluster(NodeId node) override;

  HostContext& context_;
  const env::Env env_;
  const MemberOptions& options_;
  const env::Time began_ = env_.executor.Now();
  FirstGroupStatus first_;
  Status first_refusal_;
  bool removed_ = false;
  DurationHistogram syncs_{IoFigures::kSyncBounds};
  std::map<uint64_t, std::optional<membership::Offer>> offers_;  // not given yet, by applicant
  std::array<std::atomic<size_t>, env::kMostLanes + 1>
      queued_frames_{};  // by the loop that takes them
  // Declared in order of creation.
  LineageKeeper lineage_;
  std::unique_ptr<MemberLog> log_;
  std::unique_ptr<bridge::Bridges> bridges_;
  std::unique_ptr<transport::Transport> transport_;
  std::unique_ptr<transport::Sender> interposed_;  // null unless the options ask for it
  std::map<NodeId, PeerQueue> queues_;             // for the group loops, which keep pointers
  std::unique_ptr<PeerAddresses> peer_addresses_;
  env::Timer figures_{env_.executor};
};

}  // namespace cairn::member
