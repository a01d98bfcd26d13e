#include "src/services/etcd/state/request_expiry.h"

#include <utility>

#include "src/cluster/background/report.h"

namespace cairn::etcd {
namespace {

// A record is seen up to one poll late, and is ended up to one poll late.
constexpr int kPollsInALife = 20;

}  // namespace

RequestExpiry::RequestExpiry(env::Executor& executor, replica::Replica& replica,
                             RequestRecords& records, env::Duration keep)
    : executor_(executor), replica_(replica), records_(records), keep_(keep) {
  records_.observers().Add(this, [this] { Wake(); });
  Wake();
}

RequestExpiry::~RequestExpiry() { records_.observers().Remove(this); }

void RequestExpiry::Wake() {
  if (records_.size() == 0 || timer_.waiting()) return;
  timer_.After(keep_ / kPollsInALife, [this] {
    Poll();
    Wake();
  });
}

void RequestExpiry::Poll() {
  const env::Time now = executor_.Now();
  if (marks_.empty() || marks_.back().last < records_.last()) {
    marks_.push_back({now, records_.last()});
  }
  const auto due = [&](const Mark& mark) { return now - mark.seen >= keep_; };
  while (!marks_.empty() &&
         (marks_.front().last < records_.first() || (marks_.size() > 1 && due(marks_[1])))) {
    marks_.pop_front();
  }
  if (marks_.empty() || !due(marks_.front()) || replica_.status().role != raft::Role::kLeader)
    return;
  // If this fails, the next poll tries again.
  replica_.Propose(ForgetRequestsCommand(marks_.front().last), now + keep_ / kPollsInALife,
                   background::LogFailure("forget old request ids"));
}

}  // namespace cairn::etcd
