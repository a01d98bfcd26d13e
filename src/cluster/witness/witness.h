// Witness: a member that votes in all groups of its cluster and keeps no data
// (docs/operating/witness.md). It is to `cairn witness` what member::Host is to `cairn server`, and
// simulations run it too.
//
// It does not know the configurations of its groups, and needs none: the others decide whose votes
// count. Nor does it tell newcomers who is in the cluster. Its log may be empty while the cluster
// has data, so a member that lost its disk must not begin a new cluster with it.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "src/cluster/membership/lineage.h"
#include "src/cluster/membership/member.h"
#include "src/cluster/witness/voters.h"
#include "src/env/env.h"
#include "src/env/timer.h"

namespace cairn::witness {

struct Options {
  ClusterId cluster;
  std::string name;
  // The id, the timeouts and the leases count.
  replica::Options replica;
  // Whom to dial at first. Other members dial this one, and say where they are.
  std::vector<membership::Member> members;
  std::vector<env::Address> listen;
  std::vector<std::string> self_urls;
  version::Version highest_version = version::kSeventh;  // that this program speaks
  std::string log_folder;
  uint64_t segment_bytes = 1 << 20;
  // Each runs at most once, in a turn of its own, when the witness has stopped.
  std::function<void()> restart = [] {};  // it must be opened again, with a new log
  std::function<void()> removed = [] {};  // from the cluster
};

class Witness final : private transport::Receiver, private transport::Gate {
 public:
  // Opens the log and listens. A damaged log is put aside, and the groups admit the witness again.
  static Result<std::unique_ptr<Witness>> Open(env::Env env, Options options);

  // Not Ok: it takes no part any more, and why.
  const Status& stopped() const { return stopped_; }
  VotersStatus status() const { return voters_ ? voters_->status() : VotersStatus(); }
  wal::Stats log_stats() const { return wal_ ? wal_->stats() : wal::Stats(); }
  transport::Transport& transport() { return *transport_; }

 private:
  Witness(env::Env env, Options options);
  Status OpenLog();
  Status PutLogAside(const Status& why);
  Status Listen();
  void OnTimer();
  void Greet(NodeId peer);
  void Stop(const Status& why, env::Task then);
  void OnFailure(const Status& why);
  bool Dial(NodeId node, const std::vector<std::string>& urls);

  void OnFrame(NodeId from, uint8_t kind, SharedBytes payload) override;
  void OnPeerConnected(NodeId peer) override { Greet(peer); }
  void OnPeerDisconnected(NodeId peer, const Status& why) override;
  Stranger OnStranger(NodeId node, const std::vector<std::string>& urls) override;
  void OnAnnounced(NodeId node, const std::vector<std::string>& urls) override { Dial(node, urls); }
  void OnRemovedBy(NodeId peer) override;

  const transport::Lineage& lineage() const override { return lineage_.get(); }
  Status Judge(NodeId peer, const transport::Lineage& theirs) const override;
  bool OnSending(const transport::Frame&) override { return true; }
  bool OnReceiving(const transport::Remote& from, uint8_t kind,
                   const SharedBytes& payload) override;

  const env::Env env_;
  const Options options_;
  const uint64_t incarnation_;
  membership::LineageFile lineage_;
  uint64_t roster_checksum_ = 0;
  int hasty_greetings_ = 50;  // that are left
  Status stopped_;
  env::Timer timer_{env_.executor};
  std::unique_ptr<transport::Transport> transport_;
  // Null once it has stopped.
  std::unique_ptr<wal::Wal> wal_;
  std::unique_ptr<Voters> voters_;
};

}  // namespace cairn::witness
