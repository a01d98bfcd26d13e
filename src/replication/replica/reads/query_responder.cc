#include "src/replication/replica/reads/query_responder.h"

#include <absl/container/btree_map.h>

#include "src/base/mutation.h"
#include "src/replication/replica/reads/query_frames.h"

namespace cairn::replica {
namespace {

// A confirmed query waits at most this many election timeouts for earlier committed entries to be
// applied.
constexpr int kTimeoutForApply = 10;

}  // namespace

void QueryResponder::TakeOwn() {
  const std::vector<uint64_t> numbers = own_.TakeWaiting();
  if (numbers.empty()) return;
  WhenConfirmed(
      [this, numbers](Term term) {
        for (const uint64_t number : numbers) {
          if (const std::string* query = own_.Find(number)) {
            Handle(term, {.node = options_.self, .number = number}, *query);
          }
        }
      },
      [this, numbers](Term term) {
        for (const uint64_t number : numbers) {
          if (const std::string* query = own_.Find(number)) TellDelayed(term, *query);
        }
      });
}

void QueryResponder::OnQueries(NodeId from, const SharedBytes& payload) {
  // Send no answer: the asker learns of the new leader as we do.
  if (node_.role() != raft::Role::kLeader) return;
  WhenConfirmed(
      [this, from, payload](Term term) {
        const auto frame = DecodeQueries(payload.view());
        for (const QueryFrame::Query& query : frame->queries) {
          Handle(term, {from, frame->incarnation, query.number}, query.bytes);
        }
      },
      [this, payload](Term term) {
        const auto frame = DecodeQueries(payload.view());
        for (const QueryFrame::Query& query : frame->queries) TellDelayed(term, query.bytes);
      });
}

// Runs `then` once two things are certain. This member has led the present term at some moment
// after this call. And it has applied the term's no-op and everything that was committed before
// this call.
//
// If that never happens, `then` never runs, and the asker asks again. `early` runs as soon as
// leadership is confirmed, if there are still entries to apply, which may take long.
void QueryResponder::WhenConfirmed(InTerm then, InTerm early) {
  const Term term = node_.term();
  if (MUTATION("keepalive-without-round")) return then(term);
  // The leader of a later term may confirm a read too. Only a round of our own in `term` proves
  // that we led it; a member leads a term at most once.
  const auto led = [this, term] {
    return turns_.running() && node_.role() == raft::Role::kLeader && node_.term() == term;
  };
  reads_.Add(
      turns_.Now() + options_.election_timeout,
      [led, term, then = std::move(then)](const Status& status) mutable {
        if (status.ok() && led()) then(term);
      },
      [this, led, term, early = std::move(early)](LogIndex index) mutable {
        if (index > machine_.applied().index && led()) early(term);
        return turns_.Now() + kTimeoutForApply * options_.election_timeout;
      });
}

void QueryResponder::TellDelayed(Term term, std::string_view query) {
  if (delayed_query_observer_ && turns_.running()) delayed_query_observer_(term, query);
}

void QueryResponder::Handle(Term term, Asker asker, std::string_view query) {
  if (!handler_ || !turns_.running()) return;
  handler_(term, query, turns_.Guard([this, asker](Result<std::string> answer) {
    Answer(asker, std::move(answer));
  }));
}

void QueryResponder::Answer(const Asker& asker, Result<std::string> answer) {
  if (!turns_.running()) return;
  if (answers_.empty()) turns_.AtEnd(turns_.Guard([this] { GiveAnswers(); }));
  answers_.push_back({asker, std::move(answer)});
}

// All answers of a turn are sent together, in as few frames as possible to each other process.
void QueryResponder::GiveAnswers() {
  std::vector<HeldAnswer> answers = std::exchange(answers_, {});
  absl::btree_map<std::pair<NodeId, uint64_t>, std::vector<const HeldAnswer*>> by_asker;
  for (HeldAnswer& held : answers) {
    if (!turns_.running()) return;
    if (held.asker.node == options_.self) {
      own_.Answer(held.asker.number, std::move(held.answer));
    } else {
      by_asker[{held.asker.node, held.asker.incarnation}].push_back(&held);
    }
  }
  if (!turns_.running()) return;
  for (const auto& [to, held] : by_asker) Send(to.first, to.second, held);
}

void QueryResponder::Send(NodeId to, uint64_t incarnation,
                          const std::vector<const HeldAnswer*>& answers) {
  AnswerFrame frame{options_.group, incarnation, {}};
  std::vector<Status> errors;  // hold the messages that the frame's views point to
  errors.reserve(answers.size());
  size_t bytes = 0;
  const auto send = [&] {
    SendQueryFrame(sender_, to, EncodeAnswers(frame));
    frame.answers.clear();
    bytes = 0;
  };
  for (const HeldAnswer* held : answers) {
    AnswerFrame::Answer answer;
    answer.number = held->asker.number;
    if (held->answer.ok()) {
      answer.bytes = held->answer.value();
    } else {
      errors.push_back(held->answer.status());
      answer.code = errors.back().code();
      answer.bytes = errors.back().message();
    }
    bytes += answer.bytes.size() + sizeof(uint64_t);
    frame.answers.push_back(answer);
    if (bytes >= kMaxQueryFrameBytes) send();
  }
  if (!frame.answers.empty()) send();
}

}  // namespace cairn::replica
