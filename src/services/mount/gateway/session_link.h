// SessionLink: one link of a session, on its store's loop. It proposes the mount's requests as
// numbered steps, repeats them until they are applied, and tells the mount what the entries have done.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "src/base/lifetime.h"
#include "src/env/timer.h"
#include "src/services/mount/gateway/options.h"
#include "src/services/mount/gateway/sides.h"
#include "src/services/mount/machine/machine.h"

namespace cairn::replica {
class Replica;
}

namespace cairn::mount {

// Since when a mount has been in touch, as this member sees it. A mount that is just back may share its
// outage with others. So it takes nothing from lapsed sessions until they have had a lease to return.
class Presence {
 public:
  // A new session has had no outage.
  void OnBegun(env::Time now) { heard_ = steady_from_ = now; }
  void OnHeard(env::Time now, env::Duration lease) {
    if (!IsRecent(now, lease)) steady_from_ = now + lease;
    heard_ = now;
  }
  bool IsSteady(env::Time now, env::Duration lease) const {
    return IsRecent(now, lease) && now >= steady_from_;
  }

 private:
  bool IsRecent(env::Time now, env::Duration lease) const {
    return heard_ && now - *heard_ <= lease / 2;
  }

  std::optional<env::Time> heard_;
  env::Time steady_from_;
};

class SessionLink {
 public:
  // All outlive the link.
  struct Parts {
    env::Executor& executor;
    replica::Replica& replica;
    mvcc::Store& store;
    const Machine& machine;
    const GatewayOptions& options;
    GatewayStats& stats;
    Bridge<PortSide>& port;
    const wire::Space& space;
    Presence& presence;  // only until the link has ended
  };

  // Make it right after the entry of its Attach, when the Welcome has left.
  SessionLink(const Parts& parts, LinkId id, SessionId session);

  SessionId session() const { return session_; }
  // It has sent its Farewell, and waits for the port's Close.
  bool ended() const { return ended_; }

  void Serve(const wire::Frame& request, bool stuck);
  void Submit(op::Batch batch, size_t weight);
  void Locate(const wire::Read& read, bool fresh);
  void OnEvent(const Event& event);
  void Send(wire::Frame frame);
  void SendAlive(uint64_t call = 0);
  void End(wire::Farewell::Cause cause, std::string message);
  // Tells the port if others have begun, or ceased, to wait for this mount.
  void TellUrgency();
  // Call it about once a second.
  void Tick();

 private:
  struct Queued {
    Op op;
    size_t weight = 0;
    env::Task applied = nullptr;
  };
  struct SentStep {
    uint64_t number = 0;
    env::Time since{};
    std::string command{};
    std::vector<env::Task> applied{};
  };
  struct Revocation {
    uint64_t grant = 0;
    LockMode keep = LockMode::kPin;
    env::Time since{};
  };

  void Do(const wire::KeepAlive& keep_alive);
  void Do(const wire::LockRequest& request);
  void Do(const wire::Release& release);
  // `listed` has the entries of earlier turns.
  void Do(const wire::List& list, wire::Listed listed = {});
  void Do(const wire::Probe& probe);
  void Do(const wire::Goodbye& goodbye);
  void Do(const wire::Confirmed& confirmed);
  void Do(const wire::Seek& seek);
  void Do(const wire::Paused& paused);
  // Whether the mount may see the inode. A failure of the store also ends the link.
  bool Reaches(Ino ino, uint64_t snapshot);
  std::optional<Inode> FindInode(Ino ino, uint64_t snapshot);
  std::vector<Ino> FullSubtrees() const;

  void Do(const wire::Inspect& inspect);
  void Do(const wire::Flushed& flushed);
  void ListSnapshots(uint64_t call);
  bool IsRemoved(uint64_t snapshot) const;
  void AskForJournal();

  void Queue(Op op, env::Task applied = nullptr);
  void Queue(std::deque<Queued>& queue, Queued queued);
  void AddWeight(size_t weight);
  void ProposeSteps();
  void Propose(const SentStep& step);
  void OnStep();
  void Grant(const Event& event);
  void Revoke(LockId id, uint64_t grant, LockMode keep);
  Status RepeatRevocations();
  Status RevokeTakenLocks();
  void OnRenewed(const wire::KeepAlive& keep_alive);
  void AskForLease(const wire::KeepAlive& keep_alive);
  bool MayTake() const;
  void TakeBlocked();
  void Fail(const Status& why) {
    // Reason::kOther is a refusal by the file system, as of a session that has ended.
    if (!ended_ && why.reason() != Reason::kOther) ++parts_.stats.failures;
    End(wire::Farewell::Cause::kElsewhere, why.message());
  }
  env::Time Deadline() const { return parts_.executor.Now() + parts_.options.request_timeout; }

  const Parts parts_;
  const LinkId id_;
  const SessionId session_;
  const uint64_t link_;       // as the session's record counts them
  const Ino root_, subtree_;  // the session's
  std::vector<Ino> told_full_;
  uint64_t confirmed_;
  uint64_t submitted_;  // the last item that has reached `batches_`
  uint64_t last_step_ = 0;
  // Locks do not wait behind a long journal.
  std::deque<Queued> control_, batches_;
  std::multimap<uint64_t, wire::Release> early_releases_;  // by the item that has yet to come
  size_t queued_weight_ = 0;                               // of those three
  std::deque<SentStep> sent_;
  std::map<LockId, Revocation> revocations_;  // that the mount has not answered
  std::set<LockId> blocked_;                  // requests that wait until it may take
  std::optional<std::string> next_taken_;     // the key at which RevokeTakenLocks goes on
  bool kept_alive_ = false;                   // so the mount has got the Welcome
  bool urgent_ = false;
  bool repeating_ = false;
  bool ended_ = false;
  env::TurnTask propose_;
  env::Timer repeat_;
  Lifetime lifetime_;
};

}  // namespace cairn::mount
