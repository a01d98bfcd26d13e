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

Sampler::Sampler(ShardCopy& copy, NodeId self, const LoadMeter& meter,
                 const ReshardOptions& options)
    : copy_(copy),
      self_(self),
      store_(copy.group().store()),
      executor_(copy.group().env().executor),
      meter_(meter),
      options_(options),
      between_looks_(options.look_every * copy.group().options().replica.election_timeout) {
  Handle(copy.calls(), copy.group().id(), this, &Sampler::OnSample);
  Handle(copy.calls(), copy.group().id(), this, &Sampler::OnMiddle);
  Handle(copy.calls(), copy.group().id(), this, &Sampler::OnTold);
  TellLater();
}

void Sampler::OnSample(const AskSample&, env::Time, Reply reply) {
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
      executor_.Now() + between_looks_ / 2 >= hottest_until_) {
    hottest_ = told.sample;
    hottest_until_ = executor_.Now() + 2 * between_looks_;
  }
  reply.Send({});
}

void Sampler::TellLater() {
  executor_.Schedule(executor_.Now() + between_looks_, [this, before = copy_.reads().work()] {
    TellLater();
    if (copy_.reads().work() == before || copy_.group().replica().leader() == self_) return;
    Sample([this](const AskSample::Answer& sample) {
      Call(copy_.calls(), copy_.group().id(), Place::kLeader, TellSample{sample},
           executor_.Now() + between_looks_, [](const auto&) {});
    });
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
