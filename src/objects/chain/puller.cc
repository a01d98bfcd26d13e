#include "src/objects/chain/puller.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "src/objects/chain/ticker.h"

namespace cairn::objects {
namespace {

constexpr size_t kMaxPulls = 256;
constexpr size_t kDeletesRemembered = 1024;
// On an idle disk, one step is fetched while the one before is written.
constexpr size_t kPullSteps = 2;

Status CopyWasDeleted() { return {StatusCode::kAborted, "the copy was deleted"}; }

}  // namespace

void Puller::Pull(CopyId copy, std::vector<Place> from, std::vector<BlockRange> live, bool partial,
                  Disk::OnStatus done) {
  if (std::ranges::count(deleted_, copy) > 0) return done(CopyWasDeleted());
  auto sources = std::make_shared<const Chain>(Chain{copy.extent, std::move(from)});
  if (const auto same = std::ranges::find(orders_, copy, &Order::copy); same != orders_.end()) {
    // Dead blocks never come back to life, so the earlier order covers this one.
    same->sources = std::move(sources);
    same->partial |= partial;
    std::exchange(same->done, std::move(done))({StatusCode::kAborted, "the order was repeated"});
    return;
  }
  if (orders_.size() >= kMaxPulls) return done({StatusCode::kUnavailable, "too many pulls wait"});
  std::erase_if(live, [](const BlockRange& range) { return range.begin == range.end; });
  orders_.push_back(
      {copy, std::move(sources), {live.begin(), live.end()}, partial, std::move(done)});
  if (orders_.size() == 1) Begin();
}

void Puller::Abort(CopyId copy) {
  if (deleted_.size() == kDeletesRemembered) deleted_.pop_front();
  deleted_.push_back(copy);
  const auto order = std::ranges::find(orders_, copy, &Order::copy);
  if (order == orders_.end()) return;
  if (order == orders_.begin()) return End(CopyWasDeleted());
  order->done(CopyWasDeleted());
  orders_.erase(order);
}

void Puller::Begin() {
  Budget& memory = disk_.pull_memory();
  run_.step_blocks = std::clamp(BlocksIn(memory.limit() / kPullSteps), 8u, kMaxFrameBlocks);
  run_.memory = memory.Take(kPullSteps * BytesOf(run_.step_blocks));
  run_.writer = disk_.disk().Receive(orders_.front().copy,
                                     [this](const Result<uint32_t>& end) { OnWritten(end); });
  Watch();
  Advance();
}

void Puller::Watch() {
  hung_.After(kTick * kHungTicks, [this] {
    End({StatusCode::kUnavailable, "the disk " + disk_.disk().path() + " hangs"});
  });
}

void Puller::Advance() {
  if (run_.fetch != nullptr || run_.pausing || run_.publishing) return;
  Order& order = orders_.front();
  if (order.missing.empty()) {
    run_.publishing = true;
    return run_.writer->Publish();
  }
  if (run_.unwritten.size() >= (disk_.pacer().in_demand() ? 1 : kPullSteps)) return;
  BlockRange& rest = order.missing.front();
  const BlockRange blocks{rest.begin, std::min(rest.end, rest.begin + run_.step_blocks)};
  rest.begin = blocks.end;
  if (rest.begin == rest.end) order.missing.pop_front();
  run_.step_began = port_.executor.Now();
  run_.fetch = fetcher_.Start(order.sources, blocks, [this, blocks](Result<SharedBytes> bytes) {
    OnFetched(blocks, std::move(bytes));
  });
}

void Puller::OnFetched(BlockRange blocks, Result<SharedBytes> bytes) {
  run_.fetch.reset();
  if (!bytes.ok()) {
    const bool goes_on = orders_.front().partial && bytes.status().code() == StatusCode::kDataLoss;
    return goes_on ? Narrow(blocks) : End(bytes.status());
  }
  port_.counters.pulled_bytes += bytes->size();
  run_.unwritten.push_back(blocks.end);
  run_.writer->Append(blocks.begin, *std::move(bytes));
  Advance();
}

// Some of the blocks are lost. Halving finds them.
void Puller::Narrow(BlockRange blocks) {
  const uint32_t middle = std::midpoint(blocks.begin, blocks.end);
  if (middle > blocks.begin) {
    orders_.front().missing.push_front({middle, blocks.end});
    orders_.front().missing.push_front({blocks.begin, middle});
  }
  Watch();
  Advance();
}

void Puller::OnWritten(const Result<uint32_t>& end) {
  if (!end.ok()) {
    return End(end.status().code() == StatusCode::kAlreadyExists ? OkStatus() : end.status());
  }
  if (*end == CopyWriter::kPublished) return End(OkStatus());
  Watch();
  while (!run_.unwritten.empty() && run_.unwritten.front() <= *end) run_.unwritten.pop_front();
  disk_.pacer().Charge(run_.step_began);
  const env::Duration rest = disk_.pacer().Pause();
  if (rest == env::Duration(0)) return Advance();
  run_.pausing = true;
  pause_.After(rest, [this] {
    run_.pausing = false;
    Advance();
  });
}

void Puller::End(const Status& outcome) {
  orders_.front().done(outcome);
  orders_.pop_front();
  run_ = {};
  pause_.Cancel();
  hung_.Cancel();
  if (!orders_.empty()) Begin();
}

}  // namespace cairn::objects
