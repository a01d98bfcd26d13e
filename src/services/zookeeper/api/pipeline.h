// Pipeline: carries out the requests of one connection, in the order in which they were sent.
//
// Only the head of the queue is ever in progress, so nothing can overtake. If it is a write, all
// writes directly behind it go into the same command. If it is a read, it waits for a round to the
// leader that began after it arrived. One round serves all reads that have arrived, and a command
// counts as a round too.
//
// If a command fails, the connection is closed without an answer. Clients call that connection
// loss, and know that the outcome is open.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "src/services/frontend/sliced_work.h"
#include "src/services/frontend/traffic/pass.h"
#include "src/services/zookeeper/api/authentication.h"
#include "src/services/zookeeper/api/connection.h"
#include "src/services/zookeeper/api/reads.h"
#include "src/services/zookeeper/api/service.h"
#include "src/services/zookeeper/api/session.h"

namespace cairn::zookeeper {

class Pipeline final : public Conversation,
                       public std::enable_shared_from_this<Pipeline>,
                       private Watcher,
                       private frontend::SlicedWork {
 public:
  // Both must outlive the pipeline.
  Pipeline(Service& service, Connection& connection);

  void OnHeard() override;
  void OnTick() override;
  void Work() override;
  bool MaySend() const override { return session_.MaySend(); }
  size_t bytes() const override;

 private:
  enum class Head : uint8_t {
    kNew,
    kWaiting,
    kFetched,       // a read whose node has come from the disk
    kReconfigured,  // a reconfig that only needs its reply
  };

  // Answers the first request, or begins to wait for something. False: there is no room for it now.
  bool Serve(const Request& request);
  // Pays for the first request. False: it waits for its user's limit.
  bool MayBegin(const Request& request);
  size_t MostWritesOfCommand() const;
  // Tells the audit log and the meter of the first requests.
  void Report(std::string_view replies);
  bool ProposeWrites();
  // Whether a write must first read ACLs: see sasl_super.h.
  bool borrows_ids() const {
    return authentication_.caller().any_sasl && !authentication_.caller().super;
  }
  void OnWritten(const Result<std::string>& replies);
  bool NeedsRound(Op op) const;
  void AwaitRound();
  bool Read(const Request& request);
  bool RunSlice() override;
  void EndRead();
  void Authenticate(const Request& request);
  void LogIn(std::string_view credentials);
  // Follows the users of a closed cluster. False: the connection is closed.
  bool ReviewUser();
  void FindUser();
  bool IsStranger() const { return !rights().Admits(authentication_.caller()); }
  void EndSession();
  const Rights& rights() const { return service_.copy.machine.rights(); }
  void Reconfigure(const Request& request);
  // Answers the first request with answer_.
  void Reply(int64_t zxid);
  void Refuse(Error error);
  // Makes the head wait. The result is a completion that calls `then` and goes on working.
  template <class... Args, class Then>
  auto Await(Then then);

  void OnEvent(const Change& change) override;
  int64_t session() const override { return session_.id(); }
  void ReleaseEvents();
  ReadContext context();

  Service& service_;
  Connection& connection_;
  Authentication authentication_;
  Session session_;
  WatchTable::Set watches_;
  const std::string certificate_ = connection_.stream().PeerCommonName();
  traffic::Pass pass_{service_.executor.loop(), service_.options.meter};
  uint64_t paid_frames_ = 0;
  std::optional<traffic::Meter::Ownership> ownership_;  // of its session, while somebody watches
  Head head_ = Head::kNew;
  uint64_t fresh_frames_;     // this many had arrived when the last round began
  size_t writing_ = 0;        // frames in the command
  bool closing_ = false;      // the last of them is closeSession
  uint64_t users_seen_ = 0;   // Rights::generation
  bool served_open_ = false;  // the cluster was not closed then
  env::Time login_due_ = env::Time::Never();
  ReadAnswer answer_;
  int64_t read_zxid_ = 0;
  std::unique_ptr<LongRead> long_read_;
  // A long read shows an earlier state, and may have set a watch. So later events follow its reply.
  std::string held_events_;
};

}  // namespace cairn::zookeeper
