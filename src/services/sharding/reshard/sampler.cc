#include "src/services/sharding/reshard/sampler.h"

#include <cmath>
#include <utility>

#include "src/cluster/member/group_member.h"
#include "src/services/common/quota.h"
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

Sampler::Sampler(ShardCopy& copy, Calls& calls, const LoadMeter& meter,
                 const ReshardOptions& options)
    : copy_(copy),
      store_(copy.group().store()),
      executor_(copy.group().env().executor),
      meter_(meter),
      options_(options) {
  Handle(calls, copy.group().id(), this, &Sampler::OnSample);
  Handle(calls, copy.group().id(), this, &Sampler::OnMiddle);
}

void Sampler::OnSample(const AskSample&, env::Time, Reply reply) {
  const mvcc::StoreStats stats = store_.stats();
  const double load = meter_.LoadOf(copy_.group().id());
  AskSample::Answer sample;
  sample.bytes = static_cast<uint64_t>(frontend::DataBytes(stats));
  sample.keys = static_cast<uint64_t>(stats.keys);
  sample.load_permille = static_cast<uint64_t>(std::floor(load * 1000));
  if (load < options_.split_load) return reply.Send(Pack(sample));
  executor_.Schedule(executor_.Now() + kSampleTime,
                     [this, sample, after = stats.revision, to = std::move(reply)]() mutable {
                       Divide(KeysWrittenAfter(after), &sample);
                       to.Send(Pack(sample));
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
  if (scan_ != nullptr) return;
  to_pass_ = store_.stats().keys / 2;
  if (to_pass_ == 0) return EndWalk(TooFewKeys());
  auto scan = store_.Scan({.keys = Bounds().range(), .keys_only = true});
  if (!scan.ok()) return EndWalk(scan.status());
  scan_ = *std::move(scan);
  Walk();
}

void Sampler::Walk() {
  AskMiddle::Answer middle;
  const Result<bool> more = scan_->Step(kKeysInATurn, SIZE_MAX, [&](const mvcc::KeyValue& kv) {
    if (to_pass_-- == 0) middle.key = kv.key;
  });
  if (!middle.key.empty()) return EndWalk(Pack(middle));
  if (!more.ok() || !*more) return EndWalk(more.ok() ? TooFewKeys() : more.status());
  executor_.Post([this] { Walk(); });
}

void Sampler::EndWalk(const Result<std::string>& answer) {
  scan_.reset();
  for (Reply& reply : std::exchange(waiting_, {})) reply.Finish(answer);
}

}  // namespace cairn::sharding::reshard
