// Sampler: tells how large and how hot one copy of a shard is, and where it could be split.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "src/env/routine.h"
#include "src/env/timer.h"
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
  void TellLeader();
  void Sample(absl::AnyInvocable<void(const AskSample::Answer&)> done);
  std::vector<std::string> KeysWrittenAfter(int64_t revision);
  void OnMiddle(const AskMiddle& ask, env::Time deadline, Reply reply);
  env::Routine<Result<std::string>> FindMiddle();

  ShardCopy& copy_;
  const NodeId self_;
  mvcc::Store& store_;
  env::Executor& executor_;
  const LoadMeter& meter_;
  const ReshardOptions& options_;
  const env::Duration poll_interval_;
  AskSample::Answer hottest_;  // of those that copies have told lately
  env::Time hottest_until_;
  uint64_t reads_told_ = 0;
  env::Timer tell_{executor_};
  std::vector<Reply> waiting_;  // for the middle key
  std::optional<env::Routine<Result<std::string>>> search_;
};

}  // namespace cairn::sharding::reshard
