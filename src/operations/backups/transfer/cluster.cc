#include "src/operations/backups/transfer/cluster.h"

#include <algorithm>
#include <iterator>
#include <thread>

#include "src/env/fiber.h"

namespace cairn::backup {

std::vector<std::string> Team::Near(const blockspb::Blocks& extent) const {
  std::vector<std::string> near;
  std::ranges::copy_if(members, std::back_inserter(near), [&](const std::string& member) {
    return std::ranges::count(extent.near(), member) > 0;
  });
  return near.empty() ? members : near;
}

Status Cluster::Refill(size_t, const std::shared_ptr<const blockspb::RefillRequest>& request) {
  return Ask(frontend::kRefillBlocksCall, *request).status();
}

Result<blockspb::SaveReply> Cluster::SaveAt(const std::string&, const blockspb::SaveRequest&) {
  return Status(StatusCode::kUnimplemented, "only members share a backup");
}

bool Cluster::IsFinal(const Status& error) {
  return error.code() == StatusCode::kAborted || error.code() == StatusCode::kDataLoss;
}

env::Time Cluster::Now() const {
  if (const env::Fiber* fiber = env::Fiber::current) return fiber->Now();
  return {std::chrono::steady_clock::now().time_since_epoch()};
}

void Cluster::Pause(env::Duration time) {
  for (const env::Time until = Now() + time; Now() < until && !stops();) {
    const env::Duration step = std::min<env::Duration>(until - Now(), env::milliseconds(50));
    env::Fiber* const fiber = env::Fiber::current;
    fiber != nullptr ? fiber->Sleep(step) : std::this_thread::sleep_for(step);
  }
}

std::launch Cluster::launch() const {
  return env::Fiber::current != nullptr ? std::launch::deferred : std::launch::async;
}

Result<blockspb::ReadReply> Cluster::ReadBlocks(const blockspb::Blocks& blocks) {
  auto reply = Ask(frontend::kReadBlocksCall, blocks);
  if (!reply.ok()) return reply;
  const std::vector<uint32_t> found = NumbersOf(reply->found());
  if (found.size() * objects::kBlockDataBytes == reply->data().size() &&
      std::ranges::includes(NumbersOf(blocks), found)) {
    return reply;
  }
  return Status(StatusCode::kInternal, "the member has sent other blocks than those asked for");
}

void Meter::Pass(uint64_t bytes) {
  cluster_.CountBytes(bytes);
  std::unique_lock lock(mutex_);
  bytes_ += bytes;
  if (rate_ == 0) return;
  const env::Time now = cluster_.Now();
  due_ = std::max(due_, now - env::seconds(1)) + env::microseconds(bytes * 1'000'000 / rate_);
  const env::Duration wait = due_ - now;
  lock.unlock();
  cluster_.Pause(wait);
}

uint64_t Meter::bytes() {
  const std::lock_guard lock(mutex_);
  return bytes_;
}

bool Meter::IsTimeToReport() {
  if (cluster_.Now() - last_line_ < env::seconds(2)) return false;
  last_line_ = cluster_.Now();
  return true;
}

blockspb::Blocks NoBlocksOf(objects::ExtentId extent) {
  blockspb::Blocks blocks;
  blocks.set_extent(extent.number);
  blocks.set_random(extent.random);
  return blocks;
}

void AddBlock(uint32_t block, blockspb::Blocks* to) {
  if (!to->bounds().empty() && *to->bounds().rbegin() == block) {
    to->mutable_bounds()->RemoveLast();
  } else {
    to->add_bounds(block);
  }
  to->add_bounds(block + 1);
}

std::vector<uint32_t> NumbersOf(const blockspb::Blocks& blocks) {
  std::vector<uint32_t> numbers;
  for (int i = 0; i + 1 < blocks.bounds_size(); i += 2) {
    const uint32_t end = std::min(blocks.bounds(i + 1), objects::kExtentBlocks);
    for (uint32_t block = blocks.bounds(i); block < end; ++block) numbers.push_back(block);
  }
  return numbers;
}

}  // namespace cairn::backup
