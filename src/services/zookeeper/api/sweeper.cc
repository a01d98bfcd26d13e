#include "src/services/zookeeper/api/sweeper.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "src/cluster/background/proposal.h"
#include "src/replication/replica/replica.h"
#include "src/services/zookeeper/machine/machine.h"

namespace cairn::zookeeper {
namespace {

constexpr env::Duration kSightEvery = env::seconds(1);
// Sightings that are closer together are merged. So a node may go this much later.
constexpr env::Duration kSightingGrain = env::milliseconds(50);
constexpr env::Duration kLongestSighting = env::seconds(3600);
constexpr env::Duration kSweepTimeout = env::seconds(10);
constexpr size_t kJudgedAtOnce = 64;
constexpr size_t kSweepBytes = 8 << 10;  // of the paths in one command

}  // namespace

Sweeper::Sweeper(env::Executor& executor, const Copy& copy, const Options& options)
    : executor_(executor),
      copy_(copy),
      options_(options),
      reader_(copy.machine.store()),
      tick_(background::TickDividing(options.sweep_interval, kSightEvery)),
      runner_(executor, std::string(kStoreName), tick_, [this] { OnTick(); }),
      // During an import, a container may still lack its children.
      job_(runner_, "delete expired nodes", "nodes", std::bind_front(&Sweeper::Sweep, this),
           [&copy] { return copy.replica.health().ok() && copy.machine.importer() == 0; }) {
  if (copy.board != nullptr) runner_.ReportTo(*copy.board);
  job_.PauseFor(options_.sweep_interval / tick_ * tick_);
  Sight();
}

void Sweeper::Sight() {
  const Sighting now{executor_.Now(), copy_.machine.zxid()};
  const size_t count = sightings_.size();
  if (count > 0 && sightings_.back().zxid == now.zxid) return;
  if (count > 1 && now.time - sightings_[count - 2].time < kSightingGrain) sightings_.pop_back();
  sightings_.push_back(now);
}

void Sweeper::OnTick() {
  const env::Time now = executor_.NowExact();
  Sight();
  while (sightings_.size() > 1 && now - sightings_[1].time > kLongestSighting) {
    sightings_.pop_front();
  }
}

env::Routine<Status> Sweeper::Sweep(background::Job& job) {
  job.PauseFor(options_.sweep_interval / tick_ * tick_);
  // A scan of the newest revision cannot be refused.
  const std::unique_ptr<mvcc::RangeScan> scan =
      copy_.machine.store().Scan({.keys = kSweptKeys, .keys_only = true}).value();
  Due due;
  for (bool more = true; more;) {
    // A request that arrives during a step gets a turn without one.
    co_await env::NextTurn(executor_);
    co_await env::NextTurn(executor_);
    const Result<bool> left = JudgeSome(*scan, &due);
    if (!left.ok()) {
      copy_.read_failed(left.status());
      co_return left.status();
    }
    more = *left;
    if (due.command.items.empty() || (more && due.bytes < kSweepBytes)) continue;
    job.Advance(due.command.items.size());
    const std::string command = Encode(std::exchange(due, {}).command);
    const Status swept =
        co_await background::Propose(copy_.replica, command, executor_.Now() + kSweepTimeout);
    if (!swept.ok()) co_return swept;
  }
  co_return OkStatus();
}

Result<bool> Sweeper::JudgeSome(mvcc::RangeScan& scan, Due* due) {
  std::vector<std::string> paths;
  Result<bool> more = scan.Step(kJudgedAtOnce, kSweepBytes, [&](const mvcc::KeyValue& stored) {
    paths.emplace_back(PathOfSweptKey(stored.key));
  });
  for (std::string& path : paths) {
    Node node;
    const Reader::Found found = reader_.Read(path, {}, &node, [](const NodeRecord&) {});
    if (found == Reader::Found::kFailed) return reader_.failure();
    if (found != Reader::Found::kYes || !IsDue(node)) continue;
    due->bytes += path.size();
    due->command.items.push_back({std::move(path), node.mzxid, node.ToStat().pzxid});
  }
  return more;
}

bool Sweeper::IsDue(const Node& node) const {
  if (!node.swept || node.counters.children > 0) return false;
  const bool container = node.ttl_ms == 0;
  if (container && node.counted) return true;  // it has had children
  const int64_t age_ms =
      container ? options_.unused_container_age / env::milliseconds(1) : node.ttl_ms;
  if (age_ms == 0) return false;
  const auto seen = std::ranges::lower_bound(sightings_, node.mzxid, {}, &Sighting::zxid);
  const auto needed = std::min<env::Duration>(env::milliseconds(age_ms), kLongestSighting);
  return seen != sightings_.end() && executor_.Now() - seen->time >= needed &&
         node.mtime < copy_.clock.ReachedMs().value_or(0) - age_ms;
}

}  // namespace cairn::zookeeper
