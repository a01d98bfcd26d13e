// The first start of a member in a new cluster (--initial-cluster-state=new).
//
// Its folder is empty because it has never run, or because its data was lost. A member that lost
// its data has voted and acknowledged entries. If it came back as new, entries that it held could
// be lost. A second vote in a term could elect a second leader (Raft, sections 5.2 and 5.4). So it
// asks the others before it begins:
//
//   - They have begun another cluster: it is refused, because it would begin a second one.
//   - It has published itself, or was removed: it has run before and is refused, as by etcd.
//   - The log of one holds an entry: the cluster has begun, perhaps with this member. It starts,
//     but a leader must readmit it before it promises anything
//     (docs/internals/snapshots.md#damage).
//   - No log holds an entry, and those that answer are a majority together with this member: the
//     cluster begins with them. With --initial-cluster-needs-all, all must answer.
//   - Fewer answer: it waits. Without them nothing could begin anyway, and one of them may know
//     what this member has lost.
//
// Meanwhile it answers the same question from others, which may also start for the first time.
//
// Runs on the executor's thread.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/lifetime.h"
#include "src/base/status.h"
#include "src/cluster/membership/introduction.h"
#include "src/env/env.h"
#include "src/net/transport/introduction_client.h"
#include "src/net/transport/transport.h"
#include "src/program/config/config.h"

namespace cairn::server {

// What another member's answer means. True: the cluster has begun. FailedPrecondition, with what to
// do: the member that `config` describes has run before, or the answer is from another cluster.
Result<bool> HaveOthersBegun(const config::Config& config, const membership::Introduction& told);

class FirstStart : private transport::Receiver {
 public:
  // True: the others have begun without this member. Errors: FailedPrecondition from
  // HaveOthersBegun, or a failure to listen at a peer port. Runs once, in its own turn. The peer
  // ports stay open until the object is destroyed, which may happen inside.
  using Done = absl::AnyInvocable<void(Result<bool> begun)>;

  // Asks all others at once, and repeats. It ends when each has answered or failed to answer (after
  // a few seconds, if a host is silent), and enough have answered.
  FirstStart(env::Env env, const config::Config& config, Done done);
  FirstStart(const FirstStart&) = delete;
  FirstStart& operator=(const FirstStart&) = delete;
  ~FirstStart() override;

 private:
  struct Other {
    NodeId id;
    std::string name;
    std::vector<env::Address> addresses;
    size_t missed = 0;  // addresses that gave no answer
    bool answered = false;
    bool warned_of = false;
    bool refused = false;  // its certificate was, and the log says so
    std::string last_error;
    std::unique_ptr<transport::IntroductionClient> asking;
  };

  // Messages for the member that this process will become are dropped, as if it did not run yet.
  void OnFrame(NodeId, uint8_t, SharedBytes) override {}
  void OnPeerConnected(NodeId) override {}
  void OnPeerDisconnected(NodeId, const Status&) override {}
  Stranger OnStranger(NodeId node, const std::vector<std::string>& urls) override;

  Status Listen();
  std::string OwnIntroduction() const;
  void OnAnswer(Other& from, std::string_view bytes);
  void OnMissed(Other& other, const Status& why);
  void MaybeFinish();
  void Finish(Result<bool> result);

  env::Env env_;
  const config::Config config_;
  Done done_;
  bool begun_ = false;
  bool finished_ = false;
  env::Time next_warning_;
  std::vector<Other> others_;
  std::unique_ptr<transport::Transport> transport_;
  Lifetime lifetime_;
};

// The peer addresses of all other members in --initial-cluster.
std::vector<env::Address> OtherPeers(const config::Config& config);

}  // namespace cairn::server
