#include "src/services/mount/client/reader.h"

#include <algorithm>
#include <cerrno>
#include <cstring>

namespace cairn::mount {
namespace {

// All handles together have as many blocks as this many at full speed.
constexpr size_t kFullStreams = 6;

}  // namespace

Reader::Reader(Context& context, GatewaySession& link, Calls& calls)
    : context_(context), link_(link), calls_(calls) {}

// ---- Unconfirmed changes ----

void Reader::OnChange(Ino ino, uint64_t number, uint64_t offset, uint64_t length,
                      SharedBytes bytes) {
  std::vector<Patch>& patches = patches_[ino];
  if (patches.empty() || patches.back().number != number) {
    patched_.emplace_back(number, ino);
  } else if (patches.back().bytes.TryExtend(bytes)) {
    patches.back().length += length;  // the journal has merged the two, so they are adjacent
    return;
  }
  patches.push_back({number, offset, length, std::move(bytes)});
}

void Reader::OnSettled(uint64_t number) {
  for (; !patched_.empty() && patched_.front().first <= number; patched_.pop_front()) {
    const auto it = patches_.find(patched_.front().second);
    if (it == patches_.end()) continue;
    std::vector<Patch>& patches = it->second;
    patches.erase(patches.begin(),
                  std::find_if(patches.begin(), patches.end(),
                               [number](const Patch& patch) { return patch.number > number; }));
    if (patches.empty()) patches_.erase(it);
  }
}

// ---- Blocks ----

std::shared_ptr<Reader::Block> Reader::Fetch(Ino ino, uint64_t offset, uint64_t end) {
  auto block = std::make_shared<Block>();
  block->offset = offset;
  block->length = static_cast<uint32_t>(end - offset);
  uint64_t covered = offset;  // up to here the patches hide the gateway's bytes
  if (const auto it = patches_.find(ino); it != patches_.end()) {
    for (const Patch& patch : it->second) {
      const uint64_t from = std::max(offset, patch.offset);
      const uint64_t to = std::min(end, patch.offset + patch.length);
      if (from >= to) continue;
      if (from <= covered) covered = std::max(covered, to);
      block->patches.push_back({patch.number, from, to - from,
                                patch.bytes.empty()
                                    ? SharedBytes()
                                    : patch.bytes.Slice(from - patch.offset, to - from)});
    }
  }
  if (covered == end) {
    Complete(*block, {});
    return block;
  }
  const SnapshotInodes::Stored stored = context_.snapshot_inodes.ToStored(ino);
  link_.Ask<wire::Data>(wire::Read{0, stored.ino, offset, block->length, stored.snapshot},
                        [this, weak = std::weak_ptr(block)](wire::Data& data, SharedBytes& bytes) {
                          const std::shared_ptr<Block> fetched = weak.lock();
                          if (fetched == nullptr) return;
                          fetched->failed = data.failed || bytes.size() > fetched->length;
                          Complete(*fetched, fetched->failed ? SharedBytes() : std::move(bytes));
                          calls_.Wake(fetched->waiters);
                        });
  return block;
}

void Reader::Complete(Block& block, SharedBytes bytes) {
  block.done = true;
  if (bytes.size() == block.length && block.patches.empty()) {
    block.bytes = std::move(bytes);
    return;
  }
  auto [memory, whole] = BytesArena(0).Allocate(block.length);
  std::fill(std::copy_n(bytes.data(), bytes.size(), memory), memory + block.length, '\0');
  for (const Patch& patch : std::exchange(block.patches, {})) {
    char* to = memory + (patch.offset - block.offset);
    if (patch.bytes.empty()) {
      std::memset(to, 0, patch.length);
    } else {
      std::memcpy(to, patch.bytes.data(), patch.length);
    }
  }
  block.bytes = std::move(whole);
}

// ---- Reads ----

int Reader::Read(Call& call, const File& file, HandleId handle, uint64_t offset, size_t size,
                 Reading& reading, Pieces* pieces) {
  if (reading.tenure != file.tenure) {
    if (offset >= file.size || size == 0) return 0;
    reading = {file.tenure, offset + std::min<uint64_t>(size, file.size - offset), {}};
    Begin(file, handle, offset, reading);
  }
  for (const std::shared_ptr<Block>& block : reading.blocks) {
    if (!block->done) return call.AwaitHolding(block->waiters);
    if (block->failed) {
      streams_.erase(handle);
      return EIO;
    }
    const uint64_t from = std::max(offset, block->offset);
    pieces->push_back(block->bytes.view().substr(from - block->offset, reading.end - from));
  }
  return 0;
}

void Reader::Begin(const File& file, HandleId handle, uint64_t offset, Reading& reading) {
  if (handle == HandleId() || (reading.end == file.size && !streams_.contains(handle)))
    return reading.blocks.push_back(Fetch(file.ino, offset, reading.end));

  Stream& stream = streams_[handle];
  auto& ahead = stream.ahead;
  stream.idle = false;
  if (std::exchange(stream.version, file.version) != file.version) {
    ahead.clear();
    stream.run = 0;
  }
  // The kernel's own read-ahead may come a little out of order.
  const bool hit =
      !ahead.empty() && ahead.front()->offset <= offset && offset < ahead.back()->end();
  if (!hit && offset != stream.next) {
    ahead.clear();
    stream.run = 0;
  }
  uint64_t at = offset;
  for (const std::shared_ptr<Block>& block : ahead) {
    if (at >= reading.end || at < block->offset || at >= block->end()) continue;
    reading.blocks.push_back(block);
    at = block->end();
  }
  if (at < reading.end) {
    ahead.clear();
    reading.blocks.push_back(Fetch(file.ino, at, reading.end));
  }
  stream.next = reading.end;
  while (!ahead.empty() && ahead.front()->end() <= stream.next) ahead.pop_front();
  if (std::exchange(stream.run, stream.run + (reading.end - offset)) > 0) ReadAhead(file, stream);
}

void Reader::ReadAhead(const File& file, Stream& stream) {
  const uint64_t block_bytes = context_.options.read_block_bytes;
  const size_t most = context_.options.read_ahead_blocks;
  // The window grows with the run, so a reader that stops early wastes little.
  const uint64_t window = std::min(4 * stream.run, most * block_bytes);
  const auto next_offset = [&] {
    return stream.ahead.empty() ? stream.next : stream.ahead.back()->end();
  };
  const auto is_short = [&] {
    return next_offset() < file.size && next_offset() - stream.next < window;
  };
  if (!is_short()) return;
  size_t blocks = 0;
  for (const auto& [handle, other] : streams_) blocks += other.ahead.size();
  for (; is_short() && blocks < kFullStreams * most; ++blocks) {
    const uint64_t offset = next_offset();
    const uint64_t end = std::min(file.size, (offset / block_bytes + 1) * block_bytes);
    stream.ahead.push_back(Fetch(file.ino, offset, end));
  }
}

void Reader::Sweep() {
  for (auto it = streams_.begin(); it != streams_.end();)
    it = std::exchange(it->second.idle, true) ? streams_.erase(it) : std::next(it);
}

}  // namespace cairn::mount
