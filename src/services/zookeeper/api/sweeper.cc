#include "src/services/zookeeper/api/sweeper.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/cluster/background/report.h"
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

Sweeper::Sweeper(const std::shared_ptr<frontend::SliceQueue>& slices, const Copy& copy,
                 const Options& options)
    : SlicedWork(slices),
      executor_(slices->executor()),
      copy_(copy),
      options_(options),
      reader_(copy.machine.store()),
      next_round_(executor_.Now() + options.sweep_interval) {
  OnTick();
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
  // During an import, a container may still lack its children.
  if (now >= next_round_ && scan_ == nullptr && !proposing_ && copy_.replica.health().ok() &&
      copy_.machine.importer() == 0) {
    next_round_ = now + options_.sweep_interval;
    BeginRound();
  }
  const env::Duration pause = next_round_ > now ? next_round_ - now : options_.sweep_interval;
  timer_.At(now + std::min(pause, kSightEvery), [this] { OnTick(); });
}

void Sweeper::BeginRound() {
  // A scan of the newest revision cannot be refused.
  scan_ = copy_.machine.store().Scan({.keys = kSweptKeys, .keys_only = true}).value();
  Continue();
}

bool Sweeper::RunSlice() {
  const Result<bool> more = JudgeSome();
  if (!more.ok()) copy_.read_failed(more.status());
  if (!more.ok() || !*more) scan_.reset();
  if (scan_ != nullptr && due_bytes_ < kSweepBytes) return true;
  if (std::exchange(due_bytes_, 0) == 0) return false;
  proposing_ = true;
  copy_.replica.Propose(Encode(std::exchange(due_, {})), executor_.Now() + kSweepTimeout,
                        lifetime_.Guard([this](const Result<std::string>& reply) {
                          proposing_ = false;
                          background::LogFailure("delete expired nodes",
                                                 std::string(kStoreName))(reply);
                          if (!reply.ok()) scan_.reset();  // the next round tries again
                          if (scan_ != nullptr) Continue();
                        }));
  return false;
}

Result<bool> Sweeper::JudgeSome() {
  std::vector<std::string> paths;
  Result<bool> more = scan_->Step(kJudgedAtOnce, kSweepBytes, [&](const mvcc::KeyValue& stored) {
    paths.emplace_back(PathOfSweptKey(stored.key));
  });
  for (std::string& path : paths) {
    Node node;
    const Reader::Found found = reader_.Read(path, {}, &node, [](const NodeRecord&) {});
    if (found == Reader::Found::kFailed) return reader_.failure();
    if (found != Reader::Found::kYes || !IsDue(node)) continue;
    due_bytes_ += path.size();
    due_.items.push_back({std::move(path), node.mzxid, node.ToStat().pzxid});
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
