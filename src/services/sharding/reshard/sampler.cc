#include "src/services/sharding/reshard/sampler.h"

#include <cmath>
#include <utility>

#include "src/cluster/background/report.h"
#include "src/cluster/member/key_store_copy.h"
#include "src/services/frontend/quota.h"
#include "src/services/sharding/reshard/shape.h"

namespace cairn::sharding::reshard {
namespace {

constexpr env::Duration kSampleTime = env::milliseconds(300);
constexpr size_t kSampleBytes = 1 << 20;
constexpr size_t kKeysInATurn = 256;

Status TooFewKeys() {
  return {StatusCode::kFailedPrecondition, "it has fewer than two keys, and so no middle"};
}

}  // namespace

Sampler::Sampler(ShardCopy& copy, NodeId self, const LoadMeter& meter,
                 const ReshardOptions& options)
    : copy_(copy),
      self_(self),
      store_(copy.group().store()),
      executor_(copy.group().env().executor),
      meter_(meter),
      options_(options),
      poll_interval_(options.poll_every * copy.group().election_timeout()) {
  Handle(copy.calls(), copy.group().id(), this, &Sampler::OnSample);
  Handle(copy.calls(), copy.group().id(), this, &Sampler::OnMiddle);
  Handle(copy.calls(), copy.group().id(), this, &Sampler::OnTold);
  tell_.Every(poll_interval_, [this] { TellLeader(); });
}

void Sampler::OnSample(const AskSample&, env::Time, Reply reply) {
  // Nothing is split or merged without a sample. New shards would copy just one of the states.
  if (copy_.group().alarms().IsRaised(alarm::Type::kCorrupt)) {
    return reply.Fail({StatusCode::kFailedPrecondition, Reason::kOther,
                       "the shard " + copy_.group().name() + " has the alarm CORRUPT"});
  }
  Sample([this, to = std::move(reply)](const AskSample::Answer& own) mutable {
    const bool hotter =
        executor_.Now() < hottest_until_ && hottest_.load_permille > own.load_permille;
    hottest_.bytes = own.bytes;
    hottest_.keys = own.keys;
    to.Send(Pack(hotter ? hottest_ : own));
  });
}

void Sampler::OnTold(const TellSample& told, env::Time, Reply reply) {
  // The last one may end before that copy tells again.
  if (told.sample.load_permille >= hottest_.load_permille ||
      executor_.Now() + poll_interval_ / 2 >= hottest_until_) {
    hottest_ = told.sample;
    hottest_until_ = executor_.Now() + 2 * poll_interval_;
  }
  reply.Send({});
}

void Sampler::TellLeader() {
  const uint64_t reads = copy_.reads().work();
  if (std::exchange(reads_told_, reads) == reads || copy_.group().replica().leader() == self_)
    return;
  Sample([this](const AskSample::Answer& sample) {
    Call(copy_.calls(), copy_.group().id(), Place::kLeader, TellSample{sample},
         executor_.Now() + poll_interval_,
         background::LogFailure("report a replica's load", copy_.group().name()));
  });
}

void Sampler::Sample(absl::AnyInvocable<void(const AskSample::Answer&)> done) {
  const mvcc::StoreStats stats = store_.stats();
  const double load = meter_.LoadOf(copy_.group().id());
  AskSample::Answer sample;
  sample.bytes = static_cast<uint64_t>(frontend::DataBytes(stats));
  sample.keys = static_cast<uint64_t>(stats.keys);
  sample.load_permille = static_cast<uint64_t>(std::floor(load * 1000));
  if (load < options_.split_load) return done(sample);
  copy_.reads().BeginSample(kSampleBytes);
  executor_.Schedule(executor_.Now() + kSampleTime, [this, sample, after = stats.revision,
                                                     then = std::move(done)]() mutable {
    // Each half gets its half of the reads and of the writes.
    std::vector<std::string> keys = copy_.reads().EndSample();
    const std::vector<std::string> written = KeysWrittenAfter(after);
    keys.insert(keys.begin() + std::ssize(keys) / 2, written.begin(), written.end());
    Divide(std::move(keys), &sample);
    then(sample);
  });
}

// These are still in memory. After an error there are just fewer.
std::vector<std::string> Sampler::KeysWrittenAfter(int64_t revision) {
  std::vector<std::string> keys;
  size_t bytes = 0;
  // Values count towards the limit of Changes, but are not read.
  for (mvcc::Revision from{revision + 1, 0};
       from.main <= store_.revision() && bytes < kSampleBytes;) {
    const auto next = store_.Changes(from, INT64_MAX, kSampleBytes, [&](const mvcc::Change& c) {
      bytes += sizeof(mvcc::Change) + keys.emplace_back(c.kv.key).size();
    });
    if (!next.ok()) break;
    from = *next;
  }
  return keys;
}

void Sampler::OnMiddle(const AskMiddle&, env::Time, Reply reply) {
  waiting_.push_back(std::move(reply));
  if (waiting_.size() > 1) return;
  search_.emplace(FindMiddle()).Start([this] {
    for (Reply& each : std::exchange(waiting_, {})) each.Finish(search_->result());
  });
}

env::Routine<Result<std::string>> Sampler::FindMiddle() {
  int64_t to_pass = store_.stats().keys / 2;
  if (to_pass == 0) co_return TooFewKeys();
  const Bounds all;
  const auto scan = store_.Scan({.keys = all.range(), .keys_only = true});
  if (!scan.ok()) co_return scan.status();
  AskMiddle::Answer middle;
  const auto pass = [&](const mvcc::KeyValue& kv) {
    if (to_pass-- == 0) middle.key = kv.key;
  };
  for (;;) {
    const Result<bool> more = (*scan)->Step(kKeysInATurn, SIZE_MAX, pass);
    if (!middle.key.empty()) co_return Pack(middle);
    if (!more.ok()) co_return more.status();
    if (!*more) co_return TooFewKeys();
    co_await env::NextTurn(executor_);
  }
}

}  // namespace cairn::sharding::reshard
