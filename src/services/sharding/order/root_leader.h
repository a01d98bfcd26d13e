// RootLeader: the Sequencer of one copy of a root.
//
// A question gets its revisions when it arrives. It is answered once two things hold: a majority has
// confirmed this leader since then, and all entries with lower revisions are settled.
#pragma once

#include <absl/container/btree_set.h>

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/member/key_store_copy.h"
#include "src/env/timer.h"
#include "src/services/sharding/order/calls.h"
#include "src/services/sharding/order/horizon.h"
#include "src/services/sharding/order/questions.h"
#include "src/services/sharding/order/sequencer.h"
#include "src/services/sharding/state/root_machine.h"

namespace cairn::sharding {

class RootLeader final : public Sequencer, private leader::DutyLog {
 public:
  RootLeader(member::KeyStoreCopy& group, RootMachine& machine, Calls& calls, NodeId self);
  RootLeader(const RootLeader&) = delete;
  RootLeader& operator=(const RootLeader&) = delete;
  ~RootLeader() override;

  void Propose(std::string_view command, env::Time deadline, Done done) override;
  int64_t revision() const override {
    return CanDraw(0) ? lead_->next - 1 : group_.store().revision();
  }

 private:
  struct Question {
    Reply reply;
    int64_t below = 0;  // its first revision; for now, the next one
    std::optional<TicketQuestion> ticket = {};
    LogIndex root_index = {};
    // Of a question for now:
    int64_t list_version = 0;
    std::vector<int64_t> leases = {};
  };
  struct Listener {
    Reply reply;
    int64_t after = 0;
    bool old = false;  // it has seen a tick
  };
  // All that belongs to one term.
  struct Lead {
    Term term;
    int64_t next = 0, last = -1;  // of the revisions that it may hand out
    int64_t since = 0;            // the first one after the last gap
    int64_t used = 0;             // the last one that was not for an automatic compaction
    bool reserving = false, confirming = false, creating = false;
    std::deque<int64_t> unsettled = {};  // the revisions of its entries that are not applied yet
    std::deque<Question> questions = {};
    size_t confirmed = 0;                             // of these
    std::deque<const TicketQuestion*> learning = {};  // those of them that are for tickets
    std::map<GroupId, Listener> listeners = {};
    std::map<GroupId, ShardReport> reports = {};
    Horizon horizon = {};
    // A shard learns a lease only from a ticket. So this is complete for those granted after `began`.
    LogIndex began = {};
    absl::btree_set<std::pair<int64_t, GroupId>> learnt = {};
  };

  void ProposeDuty(std::string_view command, env::Time deadline, Done done) override;
  int64_t newest_revision() const override;

  void OnRole();
  bool InTerm(Term term) const;
  bool CanDraw(int64_t count) const;
  int64_t Draw(int64_t count);
  void Reserve();

  void TakeTicket(const Request& request, Reply reply);
  void TakeNow(const Request& request, Reply reply);
  void Poll();
  void Confirm();
  void AnswerTicket(Question& question);
  void AnswerNow(Question& question);
  void AnswerListeners();
  bool IsListed(GroupId shard);
  // The shards that know one of the leases, or may learn it from an open question; sorted. Nothing:
  // any may know them.
  std::optional<std::vector<GroupId>> ShardsWith(std::span<const int64_t> leases);
  void ForgetEnded(std::span<const int64_t> leases);

  void Tick();
  void CreateShards();
  void Trim();
  void MoveHorizon();
  void CheckQuota();

  member::KeyStoreCopy& group_;
  RootMachine& machine_;
  replica::Replica& replica_;
  env::Executor& executor_;
  const NodeId self_;
  const env::Duration election_timeout_;
  std::optional<Lead> lead_;
  std::vector<GroupId> listed_;  // sorted
  int64_t listed_version_ = -1;
  bool feeds_changed_ = false;
  std::string stamped_;
  env::TurnTask poll_;
  env::Timer tick_{executor_};
};

}  // namespace cairn::sharding
