// SessionStream: the member's end of one session (src/services/volumes/format/messages.h).
//
// Requests wait in an inbox, and are taken in their order. One that needs newer state or the disk
// holds up those behind it. A Begin and a proposed Write leave the inbox, and are answered later.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/lifetime.h"
#include "src/net/http/server.h"
#include "src/services/etcd/api/calls/stream_caller.h"
#include "src/services/frontend/traffic/pass.h"
#include "src/services/volumes/api/volume_api.h"

namespace cairn::volumes {

class SessionStream final : public http::StreamHandler {
 public:
  SessionStream(VolumeApi& api, uint64_t number, const etcd::Callers& callers,
                const http::CallInfo& info, http::StreamCall call);
  ~SessionStream() override { Close(); }

  void OnMessage(std::string_view message) override;
  void OnHalfClose() override { Finish(OkStatus()); }
  void OnCancelled() override { Close(); }
  void OnDrained() override { Run(); }
  std::optional<http::Suspended> Suspend() override;

  // ---- For VolumeApi
  void Tick();
  void OnApplied();
  void OnNewLeader();
  // From now on, it does nothing.
  void Leave();

 private:
  // A request that is not answered yet.
  struct Job {
    Ticket ticket;
    env::Time came;
    std::string_view call;  // a constant
    size_t bytes;
  };
  struct Waiting {
    std::string message;
    Request request = {};  // refers to `message`
    env::Time came = {};
    bool refreshed = false;  // this copy has all that was acknowledged before it came
    bool fetched = false;    // its blocks were read on another thread
    std::optional<env::Time> lacks_base = {};  // since then
    bool paid = false;                         // towards its user's limit

    Job job() const;
  };
  struct Beginning {
    Job job;
    Begin begin;
    bool queued = false;
    std::optional<LockGrant> grant = {};
  };
  // The commit that a Write or an Abort is about.
  struct Attempt {
    uint64_t id;
    Commit base;
    bool early;
  };

  const VolumeParts& parts() const { return api_->parts(); }
  const Snapshot& head() const { return parts().machine.head(); }
  // Wraps a callback. It does nothing after Leave.
  template <class Callback>
  auto IfOpen(Callback callback);

  void Run();
  // All that return a bool say whether the request is done with. If not, Run will be called again.
  bool Take(Waiting& waiting);
  bool MayBegin(Waiting& waiting);
  bool AwaitRefresh();
  bool AwaitBlocks(Waiting& waiting, const std::vector<uint32_t>& blocks);
  bool AwaitTime(env::Duration pause);
  void Resume();
  void Pop();
  Status CheckRights(bool reads, bool writes);

  void TakeBegin(const Job& job, const Begin& begin, bool refreshed);
  void AskForLock(LockAsk ask);
  void OnLockAnswer(const Result<std::string>& answer);
  void AnswerBegin(uint64_t age_ms);
  Result<std::string> ChangesFor(const Begin& begin, bool knows_have, Reply& reply);
  void FailBegin(const Status& why);
  bool TakeRead(Waiting& waiting, const Read& read);
  bool TakeWrite(Waiting& waiting, Attempt attempt, const Write* write);
  // Whether the base is not applied here, but may be later.
  bool MayStillCome(const Attempt& attempt) const;
  bool AwaitBase(Waiting& waiting, bool patient);
  bool HasRoom(const Write& write, size_t message_bytes);
  // `turn` has the state that the write builds on.
  Status CheckChecksums(const Write& write, const Reply& turn);
  void Propose(const Waiting& waiting, Attempt attempt, bool commits, bool ends);
  void Settle(const Job& job, Attempt attempt);
  void TakeAlive(Ticket ticket);
  // If the session holds the lock, tells the leader so.
  void KeepLock();
  void NoteLife();
  // Whether the program is taken to work under the lock, although it may send nothing.
  bool SeemsToWork() const;
  void Release(Ticket ticket);
  // Whether a new leader would wait for this session, although it cannot have the lock.
  bool IsListedButIdle() const;
  void ReportIfIdle();

  void Answer(const Job& job, const Snapshot& snapshot = {});
  // Returns true, for the convenience of Take.
  bool Fail(const Job& job, const Status& why);
  void Send(const Job& job, std::string reply, std::string_view error = {});
  void TellClaim();
  void SendInterim(const Job& job, Outcome outcome);
  void Finish(const Status& status);
  bool MayBeCutByStop() const;
  void Close();

  VolumeApi* api_;  // null after Leave
  const uint64_t number_;
  http::StreamCall call_;
  etcd::StreamCaller caller_;
  const std::string peer_;
  traffic::Pass pass_;
  std::deque<Waiting> inbox_;
  uint32_t awaited_ = 0;  // events, before the inbox goes on
  bool running_ = false;
  std::optional<Beginning> beginning_;
  std::string early_turn_;  // LockGrant::pending, if the last Begin has got that
  std::vector<Job> proposed_;
  std::optional<Ticket> lock_;  // under which the leader may know the session
  bool holds_ = false;          // it was granted, and no commit is on its way
  bool is_new_ = true;          // the session may have got the lock on another stream
  env::Time heard_, told_;      // last from the program, and to the leader
  env::Time may_be_cut_until_;  // by the stop of the member that has passed it on
  int64_t heard_at_ = 0;        // the head's revision at `heard_`, or that of a pending base
  uint64_t first_tag_ = 0;      // of this stream
  Ticket last_write_;           // of its newest request that needed the permission to write
  bool owes_report_ = false;    // to a new leader
  Snapshot last_read_;
  env::Time quiet_since_;
  Lifetime lifetime_;
};

}  // namespace cairn::volumes
