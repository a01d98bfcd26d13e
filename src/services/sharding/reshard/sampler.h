// Sampler: tells how large and how hot one copy of a shard is, and where it could be split.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "src/services/sharding/order/order.h"
#include "src/services/sharding/reshard/load_meter.h"
#include "src/services/sharding/reshard/messages.h"
#include "src/services/sharding/reshard/options.h"

namespace cairn::sharding::reshard {

class Sampler {
 public:
  // All outlive it.
  Sampler(ShardCopy& copy, NodeId self, const LoadMeter& meter, const ReshardOptions& options);

 private:
  void OnSample(const AskSample& ask, env::Time deadline, Reply reply);
  void OnTold(const TellSample& told, env::Time deadline, Reply reply);
  void TellLater();
  void Sample(absl::AnyInvocable<void(const AskSample::Answer&)> done);
  std::vector<std::string> KeysWrittenAfter(int64_t revision);
  void OnMiddle(const AskMiddle& ask, env::Time deadline, Reply reply);
  void Walk();
  void EndWalk(const Result<std::string>& answer);

  ShardCopy& copy_;
  const NodeId self_;
  mvcc::Store& store_;
  env::Executor& executor_;
  const LoadMeter& meter_;
  const ReshardOptions& options_;
  const env::Duration between_looks_;
  AskSample::Answer hottest_;  // of those that copies have told lately
  env::Time hottest_until_;
  // The search for the middle key.
  std::unique_ptr<mvcc::RangeScan> scan_;
  int64_t to_pass_ = 0;
  std::vector<Reply> waiting_;
};

}  // namespace cairn::sharding::reshard
