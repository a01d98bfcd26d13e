#include "src/objects/chain/maker.h"

#include <absl/algorithm/container.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <numeric>
#include <utility>

#include "src/objects/chain/ticker.h"
#include "src/objects/disk/blocks.h"
#include "src/objects/disk/fragment_blocks.h"

namespace cairn::objects {
namespace {

constexpr size_t kStepsFetched = 2;
constexpr size_t kMaxOrderSources = 64;

Fragment FragmentOfPlace(const Place& place) { return Fragment::Of(place.generation); }

Layout LayoutOfOrder(const MakeOrder& order) {
  const Scheme scheme = FragmentOfPlace(order.to[0]).scheme;
  const std::optional<std::vector<BlockRange>> covered = DecodeCover(order.cover);
  return covered && scheme.coded() ? Layout(scheme, *covered) : Layout(scheme);
}

// The part of `*rest` that lies in its first unit.
BlockRange TakeUnit(BlockRange* rest) {
  const uint32_t end = std::min(rest->end, EndOfUnit(rest->begin));
  return {std::exchange(rest->begin, end), end};
}

Fetcher::Reading Fillers(ExtentId extent, BlockRange blocks) {
  BlockBuffer buffer = AllocateBlocks(blocks.end - blocks.begin);
  MakeFillers(extent, blocks.begin, buffer.memory);
  co_return std::move(buffer.bytes);
}

}  // namespace

bool Maker::IsWellFormed(const MakeOrder& order) {
  if (order.to.empty() || order.to.size() > kMaxDataFragments + kMaxParityFragments ||
      order.from.size() > kMaxOrderSources || !AreRangesInOrder(order.live))
    return false;
  const Layout layout = LayoutOfOrder(order);
  const auto fits = [&](const Place& place) {
    const Fragment fragment = FragmentOfPlace(place);
    return fragment == layout.FragmentAt(fragment.index);
  };
  return absl::c_all_of(order.to, fits) && layout.packed() != order.cover.empty() &&
         (layout.scheme().coded() ? order.encodes || order.to.size() == 1 : !order.encodes);
}

Maker::Maker(MakerParts& parts, MakeOrder order, env::TurnTask& changed)
    : parts_(parts),
      order_(std::move(order)),
      changed_(changed),
      layout_(std::make_shared<const Layout>(LayoutOfOrder(order_))),
      files_(order_.to.size()),
      wake_(parts.port.executor,
            [this] {
              if (waiter_) std::exchange(waiter_, nullptr)();
            }),
      hung_(parts.port.executor) {
  Renew(std::exchange(order_.from, {}), order_.manner);
  const Fragment own = FragmentOfPlace(order_.to[0]);
  std::vector<BlockRange> all = layout_->LiveColumns(order_.live);
  if (!order_.encodes) {
    all = own.packed ? layout_->BlocksAt(own.index, all)
                     : layout_->KeptBlocks(own.index, order_.live);
  }
  unasked_.assign(all.begin(), all.end());
}

Maker::~Maker() { parts_.running -= started() ? 1 : 0; }

void Maker::Renew(std::vector<Place> from, PullManner manner) {
  sources_ = std::make_shared<const Chain>(Chain{order_.extent, std::move(from)});
  order_.manner = {order_.manner.partial || manner.partial, manner.urgent};
}

void Maker::Start(OpenFile open) {
  for (size_t i = 0; i < files_.size(); ++i)
    files_[i].writer =
        open(order_.to[i], [this, i](const Result<uint32_t>& end) { OnWritten(i, end); });
  ++parts_.running;
  run_.emplace(Run()).Start([this] { changed_.Request(); });
}

void Maker::AllowWrites() {
  if (!std::exchange(may_write_, true)) wake_.Request();
}

env::Routine<MakeOutcome> Maker::Run() {
  std::vector<Output> outputs;
  for (const Place& place : order_.to) {
    const Fragment fragment = FragmentOfPlace(place);
    if (fragment.packed)
      outputs.push_back({fragment.index, 0, MakeCoverBlock(order_.extent, fragment, order_.cover)});
  }
  Budget::Loan writing;
  while (steps_.size() < kStepsFetched && !unasked_.empty()) BeginStep();
  while (!steps_.empty() && !AllPublished()) {
    for (const Piece& piece : steps_.front().pieces) {
      Result<std::vector<Output>> made = co_await piece;
      // If an earlier order has made the files, its sources may be gone.
      if (!made.ok()) co_return MakeOutcome{AllPublished() ? OkStatus() : made.status()};
      absl::c_move(*made, std::back_inserter(outputs));
    }
    co_await AwaitWrites();
    if (failure_) co_return *failure_;
    for (const Output& output : std::exchange(outputs, {})) Write(output);
    writing = std::move(steps_.front().memory);
    steps_.pop_front();
    if (!unasked_.empty()) BeginStep();
    if (is_at_last_step()) changed_.Request();
  }
  co_await AwaitWrites();
  if (failure_) co_return *failure_;
  for (const Output& output : outputs) Write(output);  // if there was no step
  for (File& file : files_) {
    if (std::exchange(file.sent, CopyWriter::kPublished) != CopyWriter::kPublished)
      file.writer->Publish();
  }
  co_await AwaitWrites();
  co_return failure_.value_or(MakeOutcome());
}

// ---- Reading

// All reads of a step leave in one turn. So each disk gets its part together, and reads it at once.
void Maker::BeginStep() {
  const Scheme scheme = layout_->scheme();
  const size_t files = order_.encodes ? scheme.width() : scheme.data;
  const size_t share = parts_.memory.limit() / parts_.running / (kStepsFetched + 1) / files;
  const uint32_t most = std::clamp(BlocksIn(share), kUnitBlocks, kLargeStepBlocks);
  Step& step = steps_.emplace_back();
  uint32_t count = 0;
  while (!unasked_.empty()) {
    BlockRange rest = unasked_.front();
    const BlockRange unit = TakeUnit(&rest);
    if (count + unit.end - unit.begin > most) break;
    count += unit.end - unit.begin;
    unasked_.front() = rest;
    if (rest.begin == rest.end) unasked_.pop_front();
    step.pieces.push_back(order_.encodes ? Encode(unit) : Copy(unit));
    step.pieces.back().Start();
  }
  step.memory = parts_.memory.Take(BytesOf(count) * files);
}

// Blocks of a whole copy, or of a fragment whose stripe exists.
Maker::Piece Maker::Copy(BlockRange blocks) {
  const Fetcher::Target target{FragmentOfPlace(order_.to[0]), layout_, order_.manner.urgent};
  std::vector<Output> outputs;
  for (std::vector<BlockRange> left(1, blocks); !left.empty();) {
    const BlockRange asked = left.back();
    left.pop_back();
    const Fetcher::Reading reading = parts_.fetcher.Read(target, sources_, asked);
    Result<SharedBytes> bytes = co_await reading;
    const uint32_t middle = std::midpoint(asked.begin, asked.end);
    if (bytes.ok()) {
      outputs.push_back({target.fragment.index, asked.begin, *std::move(bytes)});
    } else if (!order_.manner.partial || bytes.status().code() != StatusCode::kDataLoss) {
      co_return bytes.status();
    } else if (middle > asked.begin) {  // halving finds the blocks that are lost
      left.push_back({middle, asked.end});
      left.push_back({asked.begin, middle});
    }
  }
  co_return outputs;
}

// Columns of a new stripe, or of new parity.
Maker::Piece Maker::Encode(BlockRange columns) {
  const Scheme scheme = layout_->scheme();
  const bool wants_parity =
      absl::c_any_of(order_.to, [](const Place& to) { return FragmentOfPlace(to).is_parity(); });
  std::map<uint32_t, Fetcher::Reading> readings;
  for (uint32_t index = 0; index < scheme.data; ++index) {
    if (wants_parity || Wants(index))
      readings.try_emplace(index, ReadData(index, columns)).first->second.Start();
  }
  std::map<uint32_t, SharedBytes> data;
  std::vector<Output> outputs;
  for (const auto& reading : readings) {
    const Result<SharedBytes> bytes = co_await reading.second;
    if (!bytes.ok()) co_return bytes.status();
    data[reading.first] = *bytes;
    size_t at = 0;
    for (const BlockRange blocks : layout_->BlocksAt(reading.first, {&columns, 1})) {
      const size_t size = BytesOf(blocks.end - blocks.begin);
      outputs.push_back({reading.first, blocks.begin, bytes->Slice(at, size)});
      at += size;
    }
  }
  if (!wants_parity) co_return outputs;
  const uint32_t first = layout_->BlocksAt(scheme.data, {&columns, 1})[0].begin;
  Result<std::vector<SharedBytes>> parity =
      ComputeParity(order_.extent, layout_->FragmentAt(scheme.data), first, data);
  if (!parity.ok()) co_return parity.status();
  for (uint32_t i = 0; i < scheme.parity; ++i)
    outputs.push_back({scheme.data + i, first, std::move((*parity)[i])});
  co_return outputs;
}

// What a fragment of data has in these columns.
Fetcher::Reading Maker::ReadData(uint32_t index, BlockRange columns) {
  const Fetcher::Target target{.urgent = order_.manner.urgent};
  std::vector<Fetcher::Reading> parts;
  for (BlockRange rest : layout_->BlocksAt(index, {&columns, 1})) {
    while (rest.begin < rest.end) {
      const BlockRange unit = TakeUnit(&rest);
      uint32_t at = layout_->scheme().BlockAt(index, unit.begin);
      const BlockRange blocks{at, at + unit.end - unit.begin};
      const std::vector<BlockRange> live =
          layout_->packed() ? std::vector(1, blocks) : CommonBlocks({&blocks, 1}, order_.live);
      for (const BlockRange range : live) {
        if (at < range.begin) parts.push_back(Fillers(order_.extent, {at, range.begin}));
        parts.push_back(parts_.fetcher.Read(target, sources_, range));
        at = range.end;
      }
      if (at < blocks.end) parts.push_back(Fillers(order_.extent, {at, blocks.end}));
    }
  }
  return JoinBlocks(std::move(parts), columns.end - columns.begin);
}

bool Maker::Wants(uint32_t index) const {
  return absl::c_any_of(order_.to,
                        [index](const Place& to) { return FragmentOfPlace(to).index == index; });
}

// ---- Writing

void Maker::Write(const Output& output) {
  for (size_t i = 0; i < files_.size(); ++i) {
    File& file = files_[i];
    if (FragmentOfPlace(order_.to[i]).index != output.index || file.sent == CopyWriter::kPublished)
      continue;
    file.sent = output.first + BlocksIn(output.blocks.size());
    file.writer->Append(output.first, output.blocks);
    if (order_.to[i].address == order_.to[0].address)
      parts_.port.counters.pulled_bytes += output.blocks.size();
  }
}

void Maker::OnWritten(size_t file, const Result<uint32_t>& end) {
  if (end.ok()) {
    files_[file].done = *end;
  } else if (end.status().code() == StatusCode::kAlreadyExists) {
    files_[file].sent = files_[file].done = CopyWriter::kPublished;
  } else if (!failure_) {
    failure_ = MakeOutcome{end.status(), order_.to[file].disk};
  }
  wake_.Request();
}

// Until the next step may be written, or a write has failed.
env::Routine<> Maker::AwaitWrites() {
  const auto is_busy = [](const File& file) { return file.done < file.sent; };
  while (!failure_ && (!may_write_ || absl::c_any_of(files_, is_busy))) {
    if (const auto busy = absl::c_find_if(files_, is_busy); busy != files_.end()) {
      hung_.After(kTick * kHungTicks, [this, file = static_cast<size_t>(busy - files_.begin())] {
        OnWritten(file, Status(StatusCode::kUnavailable,
                               "a disk of " + order_.to[file].address.text + " hangs"));
      });
    }
    const env::Future<> woken;
    waiter_ = woken.Setter();
    co_await woken;
  }
  hung_.Cancel();
}

bool Maker::AllPublished() const {
  return absl::c_all_of(files_,
                        [](const File& file) { return file.done == CopyWriter::kPublished; });
}

}  // namespace cairn::objects
