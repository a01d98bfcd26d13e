// QueryResponder: a leader answers queries, its own and those of other members. Before the handler
// is asked, a majority has confirmed this member as leader since the query arrived, and everything
// committed before the query is applied. The handler decides what a query means.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/bytes.h"
#include "src/net/transport/transport.h"
#include "src/raft/raw_node.h"
#include "src/replication/replica/options.h"
#include "src/replication/replica/reads/linearizable_reads.h"
#include "src/replication/replica/reads/query_asker.h"
#include "src/replication/replica/replica.h"
#include "src/replication/replica/turns.h"

namespace cairn::replica {

class QueryResponder {
 public:
  QueryResponder(const Options& options, const raft::RawNode& node, transport::Sender& sender,
                 const StateMachine& machine, LinearizableReads& reads, QueryAsker& own,
                 Turns& turns)
      : options_(options),
        node_(node),
        sender_(sender),
        machine_(machine),
        reads_(reads),
        own_(own),
        turns_(turns) {}

  void SetHandler(Replica::QueryHandler handler) { handler_ = std::move(handler); }
  void SetDelayedQueryObserver(Replica::DelayedQueryObserver observer) {
    delayed_query_observer_ = std::move(observer);
  }

  // Takes this member's own waiting queries, while it leads.
  void TakeOwn();
  // `payload` is a QueryFrame.
  void OnQueries(NodeId from, const SharedBytes& payload);
  void Clear() { answers_.clear(); }

 private:
  struct Asker {
    NodeId node;
    uint64_t incarnation = 0;  // of another member
    uint64_t number = 0;
  };
  struct HeldAnswer {
    Asker asker;
    Result<std::string> answer;
  };
  using InTerm = absl::AnyInvocable<void(Term)>;

  void WhenConfirmed(InTerm then, InTerm early);
  void TellDelayed(Term term, std::string_view query);
  void Handle(Term term, Asker asker, std::string_view query);
  void Answer(const Asker& asker, Result<std::string> answer);
  void GiveAnswers();
  void Send(NodeId to, uint64_t incarnation, const std::vector<const HeldAnswer*>& answers);

  const Options& options_;
  const raft::RawNode& node_;
  transport::Sender& sender_;
  const StateMachine& machine_;
  LinearizableReads& reads_;
  QueryAsker& own_;
  Turns& turns_;

  Replica::QueryHandler handler_;
  Replica::DelayedQueryObserver delayed_query_observer_;
  std::vector<HeldAnswer> answers_;  // sent at the end of this turn
};

}  // namespace cairn::replica
