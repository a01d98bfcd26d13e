#include "src/replication/replica/reads/query_asker.h"

#include <utility>

#include "src/replication/replica/errors.h"

namespace cairn::replica {

Status QueryAsker::MayTake(std::string_view query) const {
  const bool full = pending_.count() >= options_.max_pending_commands ||
                    pending_.bytes() + query.size() > options_.max_pending_bytes;
  return full ? TooManyRequests() : OkStatus();
}

void QueryAsker::Take(std::string_view query, env::Time deadline, Done done) {
  pending_.Add(query, deadline, std::move(done));
  turns_.Request();
}

void QueryAsker::Send(NodeId leader) {
  QueryFrame frame{options_.group, incarnation_, {}};
  size_t bytes = 0;
  const auto send = [&] {
    SendQueryFrame(sender_, leader, EncodeQueries(frame));
    frame.queries.clear();
    bytes = 0;
  };
  for (const uint64_t number : TakeWaiting()) {
    const std::string* query = Find(number);
    frame.queries.push_back({number, *query});
    bytes += query->size() + sizeof(uint64_t);
    if (bytes >= kMaxQueryFrameBytes) send();
  }
  if (!frame.queries.empty()) send();
}

void QueryAsker::OnAnswers(const AnswerFrame& frame) {
  if (frame.incarnation != incarnation_) return;  // for this process before its restart
  for (const AnswerFrame::Answer& answer : frame.answers) {
    if (answer.code == StatusCode::kOk) {
      Answer(answer.number, std::string(answer.bytes));
    } else {
      Answer(answer.number, Status(answer.code, std::string(answer.bytes)));
    }
    if (!turns_.running()) return;
  }
}

void QueryAsker::Answer(uint64_t number, Result<std::string> answer) {
  // Null: a copy, or too late.
  if (Done done = pending_.Settle(number)) done(std::move(answer));
}

void QueryAsker::Expire() {
  for (Done& done : pending_.TakeExpired(turns_.Now())) done(TimedOut());
}

}  // namespace cairn::replica
