#include "src/services/etcd/backup/revision_order.h"

#include <algorithm>
#include <cstring>
#include <functional>
#include <span>
#include <utility>

#include "src/base/fields.h"

namespace cairn::etcd::backup {
namespace {

constexpr size_t kBlockBytes = 64 << 10;
using BlockSize = uint32_t;

Status Unreadable() {
  return {StatusCode::kInternal, "backup: a temporary file does not hold what was written"};
}

}  // namespace

void Fields(auto& io, Is<ListedVersion> auto& v) {
  io(v.revision.main, v.revision.sub, v.deleted, v.value_bytes, v.key, v.place);
}

Status RevisionOrder::Add(const ListedVersion& version) {
  const auto at = static_cast<uint32_t>(encoded_.size());
  codec::Append(&encoded_, version);
  collected_.push_back({version.revision, at, static_cast<uint32_t>(encoded_.size() - at)});
  const size_t used = encoded_.size() + collected_.size() * sizeof(Collected);
  return used < memory_bytes_ ? OkStatus() : EndRun(/*to_file=*/true);
}

Status RevisionOrder::Finish() {
  Status ended = collected_.empty() ? OkStatus() : EndRun(/*to_file=*/!runs_.empty());
  // The values need the memory now.
  std::vector<Collected>().swap(collected_);
  std::string().swap(encoded_);
  return ended;
}

Status RevisionOrder::EndRun(bool to_file) {
  Run run;
  if (to_file) {
    const std::string path = folder_ + "/run-" + std::to_string(runs_.size());
    auto file = files_.Open(path, env::OpenMode::kCreateNew);
    if (!file.ok()) return file.status();
    run.file = *std::move(file);
  }
  std::ranges::sort(collected_, std::less(), &Collected::revision);
  std::string block;
  const auto end_block = [&]() -> Status {
    const auto size = static_cast<BlockSize>(block.size() - sizeof(BlockSize));
    std::memcpy(block.data(), &size, sizeof size);
    if (!to_file) run.memory += block;
    Status written = to_file ? run.file->WriteAt(run.bytes, block) : OkStatus();
    run.bytes += block.size();
    block.resize(sizeof(BlockSize));
    return written;
  };
  block.resize(sizeof(BlockSize));
  for (const Collected& each : collected_) {
    block.append(encoded_, each.at, each.bytes);
    if (block.size() < kBlockBytes) continue;
    if (Status s = end_block(); !s.ok()) return s;
  }
  if (block.size() > sizeof(BlockSize)) {
    if (Status s = end_block(); !s.ok()) return s;
  }
  runs_.push_back(std::move(run));
  collected_.clear();
  encoded_.clear();
  return OkStatus();
}

RevisionOrder::Cursor::Cursor(const RevisionOrder& order) {
  for (const Run& run : order.runs_) {
    readers_.push_back(std::make_unique<RunReader>());
    readers_.back()->run = &run;
  }
}

Result<bool> RevisionOrder::Cursor::Next() {
  constexpr auto kLater = [](const RunReader* a, const RunReader* b) {
    return a->version.revision > b->version.revision;
  };
  const auto add = [&](RunReader* reader) -> Status {
    const Result<bool> more = Advance(*reader);
    if (!more.ok()) return more.status();
    if (!*more) return OkStatus();
    heap_.push_back(reader);
    std::ranges::push_heap(heap_, kLater);
    return OkStatus();
  };
  if (!begun_) {
    begun_ = true;
    for (const auto& reader : readers_) {
      if (Status s = add(reader.get()); !s.ok()) return s;
    }
  } else if (!heap_.empty()) {
    std::ranges::pop_heap(heap_, kLater);
    RunReader* const reader = heap_.back();
    heap_.pop_back();
    if (Status s = add(reader); !s.ok()) return s;
  }
  return !heap_.empty();
}

Result<bool> RevisionOrder::Cursor::Advance(RunReader& reader) {
  if (reader.rest.empty()) {
    const Result<bool> more = ReadBlock(reader);
    if (!more.ok() || !*more) return more;
  }
  WireReader r(reader.rest);
  if (!codec::Read(r, reader.version)) return Unreadable();
  reader.rest = r.rest();
  return true;
}

Result<bool> RevisionOrder::Cursor::ReadBlock(RunReader& reader) {
  const Run& run = *reader.run;
  if (reader.next_block == run.bytes) return false;
  const auto read = [&](std::span<char> into) -> Status {
    if (into.size() > run.bytes - reader.next_block) return Unreadable();
    if (run.file == nullptr) {
      std::memcpy(into.data(), run.memory.data() + reader.next_block, into.size());
    } else {
      const Result<size_t> got = run.file->ReadAt(reader.next_block, into);
      if (!got.ok()) return got.status();
      if (*got < into.size()) return Unreadable();
    }
    reader.next_block += into.size();
    return OkStatus();
  };
  char size_bytes[sizeof(BlockSize)];
  if (Status s = read(size_bytes); !s.ok()) return s;
  BlockSize size = 0;
  std::memcpy(&size, size_bytes, sizeof size);
  if (size > run.bytes) return Unreadable();
  reader.block.resize(size);
  if (Status s = read(reader.block); !s.ok()) return s;
  reader.rest = reader.block;
  return true;
}

}  // namespace cairn::etcd::backup
