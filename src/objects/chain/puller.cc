#include "src/objects/chain/puller.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "src/objects/chain/ticker.h"
#include "src/objects/stripe.h"

namespace cairn::objects {
namespace {

constexpr size_t kMaxPulls = 256;
constexpr size_t kDeletesRemembered = 1024;
// On an idle disk, this many are being read, sent or written at once.
constexpr size_t kPullSteps = 4;

// A step of a fragment is a unit, and may read k others.
size_t StepsAtOnce(CopyId copy) { return IsFragment(copy.generation) ? 2 : kPullSteps; }

Status CopyWasDeleted() { return {StatusCode::kAborted, "the copy was deleted"}; }

}  // namespace

void Puller::Pull(CopyId copy, std::vector<Place> from, std::vector<BlockRange> live,
                  PullManner manner, Disk::OnStatus done) {
  if (std::ranges::count(deleted_, copy) > 0) return done(CopyWasDeleted());
  auto sources = std::make_shared<const Chain>(Chain{copy.extent, std::move(from)});
  if (const auto same = std::ranges::find(orders_, copy, &Order::copy); same != orders_.end()) {
    // Dead blocks never come back to life, so the earlier order covers this one.
    same->sources = std::move(sources);
    same->manner = {same->manner.partial || manner.partial, manner.urgent};
    std::exchange(same->done, std::move(done))({StatusCode::kAborted, "the order was repeated"});
    return;
  }
  if (orders_.size() >= kMaxPulls) return done({StatusCode::kUnavailable, "too many pulls wait"});
  std::erase_if(live, [](const BlockRange& range) { return range.begin == range.end; });
  const std::vector<BlockRange> blocks = ColumnsOf(Fragment::Of(copy.generation).scheme, live);
  orders_.push_back({copy,
                     std::move(sources),
                     std::move(live),
                     {blocks.begin(), blocks.end()},
                     manner,
                     std::move(done)});
  if (orders_.size() == 1) Begin();
}

void Puller::Fill(const FillCall& call, Filler::Answer done) {
  if (std::ranges::count(deleted_, call.copy) > 0) return done(CopyWasDeleted());
  Cancel(call.copy, {StatusCode::kAborted, "the copy is being refilled"});
  filler_.Fill(call, std::move(done));
}

void Puller::Abort(CopyId copy) {
  if (deleted_.size() == kDeletesRemembered) deleted_.pop_front();
  deleted_.push_back(copy);
  Cancel(copy, CopyWasDeleted());
}

void Puller::Cancel(CopyId copy, const Status& why) {
  const auto order = std::ranges::find(orders_, copy, &Order::copy);
  if (order == orders_.end()) return;
  if (order == orders_.begin()) return End(why);
  order->done(why);
  orders_.erase(order);
}

bool Puller::IsUrgent() const {
  return std::ranges::any_of(orders_, [](const Order& order) { return order.manner.urgent; });
}

void Puller::Begin() {
  Budget& memory = disk_.pull_memory();
  run_.step_blocks = std::clamp(BlocksIn(memory.limit() / kPullSteps), 8u, kMaxFrameBlocks);
  const Scheme scheme = Fragment::Of(orders_.front().copy.generation).scheme;
  if (scheme.coded()) run_.step_blocks = kUnitBlocks;
  run_.memory =
      memory.Take(StepsAtOnce(orders_.front().copy) * BytesOf(run_.step_blocks) * scheme.data);
  run_.writer = disk_.Receive(orders_.front().copy, IsUrgent(),
                              [this](const Result<uint32_t>& end) { OnWritten(end); });
  Watch();
  Advance();
}

void Puller::Watch() {
  hung_.After(kTick * kHungTicks, [this] {
    End({StatusCode::kUnavailable, "the disk " + disk_.path() + " hangs"});
  });
}

void Puller::Advance() {
  if (run_.publishing) return;
  Order& order = orders_.front();
  if (order.missing.empty() && run_.fetching.empty()) {
    run_.publishing = true;
    return run_.writer->Publish();
  }
  const Fetcher::Target target{order.copy.generation, order.live, IsUrgent()};
  const size_t steps = StepsAtOnce(order.copy);
  while (!order.missing.empty() && run_.fetching.size() + run_.unwritten.size() < steps) {
    BlockRange& rest = order.missing.front();
    BlockRange blocks{rest.begin, std::min(rest.end, rest.begin + run_.step_blocks)};
    if (IsFragment(target.generation)) blocks.end = std::min(blocks.end, EndOfUnit(blocks.begin));
    rest.begin = blocks.end;
    if (rest.begin == rest.end) order.missing.pop_front();
    Step& step = run_.fetching.emplace_back(Step{blocks});
    step.fetch =
        fetcher_.StartFor(target, order.sources, blocks, [this, &step](Result<SharedBytes> bytes) {
          step.bytes.emplace(std::move(bytes));
          AppendFetched();
        });
  }
}

void Puller::AppendFetched() {
  for (; !run_.fetching.empty() && run_.fetching.front().bytes; run_.fetching.pop_front()) {
    Step& step = run_.fetching.front();
    const Status status = step.bytes->status();
    if (!status.ok()) {
      const bool goes_on = orders_.front().manner.partial && status.code() == StatusCode::kDataLoss;
      return goes_on ? Narrow() : End(status);
    }
    port_.counters.pulled_bytes += (*step.bytes)->size();
    run_.unwritten.push_back(step.blocks.end);
    run_.writer->Append(step.blocks.begin, **std::move(step.bytes));
  }
  Advance();
}

// Some blocks of the first step are lost. Halving finds them.
void Puller::Narrow() {
  std::deque<BlockRange>& missing = orders_.front().missing;
  for (; run_.fetching.size() > 1; run_.fetching.pop_back()) {
    missing.push_front(run_.fetching.back().blocks);
  }
  const BlockRange blocks = run_.fetching.front().blocks;
  run_.fetching.clear();
  const uint32_t middle = std::midpoint(blocks.begin, blocks.end);
  if (middle > blocks.begin) {
    missing.push_front({middle, blocks.end});
    missing.push_front({blocks.begin, middle});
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
  Advance();
}

void Puller::End(const Status& outcome) {
  orders_.front().done(outcome);
  orders_.pop_front();
  run_ = {};
  hung_.Cancel();
  if (!orders_.empty()) Begin();
}

}  // namespace cairn::objects
