// QueryAsker: this member's queries to the leader, see Replica::AskLeader. A query that is not
// sent, or is lost, is asked again: after some time, over a new connection, or at the next leader.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "src/net/transport/transport.h"
#include "src/replication/replica/options.h"
#include "src/replication/replica/reads/pending_queries.h"
#include "src/replication/replica/reads/query_frames.h"
#include "src/replication/replica/turns.h"

namespace cairn::replica {

class QueryAsker {
 public:
  using Done = PendingQueries::Done;

  QueryAsker(const Options& options, uint64_t incarnation, transport::Sender& sender, Turns& turns)
      : options_(options), incarnation_(incarnation), sender_(sender), turns_(turns) {}

  Status MayTake(std::string_view query) const;
  void Take(std::string_view query, env::Time deadline, Done done);

  bool waiting() const { return pending_.waiting(); }
  // Sends the waiting queries to another member.
  void Send(NodeId leader);
  void OnAnswers(const AnswerFrame& frame);

  // While this member leads, it answers its own queries (QueryResponder). These return the numbers
  // of the waiting queries, which then count as asked, and the bytes of one (null once it is
  // answered). The last one takes the answer.
  std::vector<uint64_t> TakeWaiting() { return pending_.TakeWaiting(turns_.Now()); }
  const std::string* Find(uint64_t number) const { return pending_.Find(number); }
  void Answer(uint64_t number, Result<std::string> answer);

  void AskAllAgain() { pending_.AskAllAgain(); }
  // Called at each tick.
  void AskLateAgain() { pending_.AskAgainIfOlder(turns_.Now(), options_.election_timeout); }
  void Expire();
  std::vector<Done> TakeAll() { return pending_.TakeAll(); }

 private:
  const Options& options_;
  const uint64_t incarnation_;
  transport::Sender& sender_;
  Turns& turns_;
  PendingQueries pending_;
};

}  // namespace cairn::replica
