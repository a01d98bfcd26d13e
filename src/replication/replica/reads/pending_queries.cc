#include "src/replication/replica/reads/pending_queries.h"

#include <utility>

namespace cairn::replica {

uint64_t PendingQueries::Add(std::string_view query, env::Time deadline, Done done) {
  const uint64_t number = next_++;
  queries_.emplace(number, Query{std::string(query), std::move(done)});
  bytes_ += query.size();
  waiting_.push_back(number);
  if (deadline != env::Time::Never()) deadlines_[deadline].push_back(number);
  return number;
}

std::vector<uint64_t> PendingQueries::TakeWaiting(env::Time now) {
  std::vector<uint64_t> taken;
  taken.swap(waiting_);
  std::erase_if(taken, [this](uint64_t number) { return !queries_.contains(number); });
  for (const uint64_t number : taken) asked_.push_back({now, number});
  return taken;
}

const std::string* PendingQueries::Find(uint64_t number) const {
  const auto found = queries_.find(number);
  return found == queries_.end() ? nullptr : &found->second.bytes;
}

void PendingQueries::AskAllAgain() {
  for (; !asked_.empty(); asked_.pop_front()) {
    const uint64_t number = asked_.front().number;
    if (queries_.contains(number)) waiting_.push_back(number);
  }
}

void PendingQueries::AskAgainIfOlder(env::Time now, env::Duration timeout) {
  for (; !asked_.empty() && now - asked_.front().at > timeout; asked_.pop_front()) {
    const uint64_t number = asked_.front().number;
    if (queries_.contains(number)) waiting_.push_back(number);
  }
}

PendingQueries::Done PendingQueries::Settle(uint64_t number) {
  const auto found = queries_.find(number);
  if (found == queries_.end()) return nullptr;
  Done done = std::move(found->second.done);
  bytes_ -= found->second.bytes.size();
  queries_.erase(found);
  return done;
}

std::vector<PendingQueries::Done> PendingQueries::TakeExpired(env::Time now) {
  std::vector<Done> expired;
  while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
    for (const uint64_t number : deadlines_.begin()->second) {
      if (Done done = Settle(number)) expired.push_back(std::move(done));
    }
    deadlines_.erase(deadlines_.begin());
  }
  return expired;
}

std::vector<PendingQueries::Done> PendingQueries::TakeAll() {
  std::vector<Done> all;
  for (auto& [number, query] : queries_) all.push_back(std::move(query.done));
  queries_.clear();
  waiting_.clear();
  asked_.clear();
  deadlines_.clear();
  bytes_ = 0;
  return all;
}

}  // namespace cairn::replica
