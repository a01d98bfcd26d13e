#include "src/services/primary/pair/memory.h"

#include <algorithm>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/fields.h"
#include "src/base/mutation.h"

namespace cairn::primary {
namespace {

constexpr size_t kRecordOverhead = 20;
constexpr uint64_t kCheapCheckpointBytes = 1 << 20;

size_t SizeOf(const Memory::Remembered& entry) {
  return 128 + entry.key.size() + entry.text.size();
}

}  // namespace

const Memory::Remembered* Memory::Find(std::string_view key) const {
  const auto found = by_key_.find(key);
  return found == by_key_.end() ? nullptr : found->second;
}

bool Memory::CheckpointIsDue(const PairOptions& options) const {
  if (options.save_line.empty()) return false;
  // Otherwise a large state would multiply what the store has to write.
  if (saved_bytes_ > kCheapCheckpointBytes && unsaved_bytes_ < saved_bytes_ / 4) return false;
  return unsaved_requests_ >= options.save_every || unsaved_bytes_ >= options.save_every_bytes;
}

void Memory::ForgetOldKeys(env::Time now, const PairOptions& options) {
  for (auto at = remembered_.rbegin(); at != remembered_.rend() && at->known > now; ++at)
    at->known = now;
  for (; !remembered_.empty(); remembered_.pop_front()) {
    const Remembered& oldest = remembered_.front();
    const bool scarce =
        remembered_bytes_ > options.max_remembered_bytes / 2 || MUTATION("pair-keys-by-wall-clock");
    if (now - oldest.known <= kKeyLife && (!scarce || oldest.time >= time_ - kKeyLife.count()))
      return;
    remembered_bytes_ -= SizeOf(oldest);
    if (Find(oldest.key) == &oldest) by_key_.erase(oldest.key);
  }
}

void Memory::Note(const Record& record, std::string_view answer) {
  AdvanceTo(record.time);
  ++requests_;
  ++unsaved_requests_;
  unsaved_bytes_ += kRecordOverhead + record.key.size() + record.input.size();
  if (record.key.empty()) return;
  const bool failed = !record.failure.empty();
  Remember({std::string(record.key), record.time, Checksum(record.input), failed,
            std::string(failed ? record.failure : answer)});
}

void Memory::Remember(Remembered entry) {
  by_key_.erase(entry.key);  // its primary had forgotten the earlier use
  const Remembered& kept = remembered_.emplace_back(std::move(entry));
  by_key_.emplace(kept.key, &kept);
  remembered_bytes_ += SizeOf(kept);
}

void Fields(auto& io, Is<Memory::Remembered> auto& v) {
  io(v.key, codec::Fixed(v.time), codec::Fixed(v.input_hash), v.failed, v.text);
}

std::string Memory::Save(const Checkpoint& checkpoint) {
  std::string bytes(checkpoint.seed.data(), checkpoint.seed.size());
  codec::Append(&bytes, codec::Fixed(time_), requests_, checkpoint.state);
  if (!MUTATION("pair-keys-not-saved")) codec::Append(&bytes, codec::Rest(remembered_));
  PutOffCheckpoint();
  saved_bytes_ = bytes.size();
  return bytes;
}

std::optional<Checkpoint> Memory::Load(std::string_view bytes) {
  by_key_.clear();
  remembered_.clear();
  remembered_bytes_ = 0;
  PutOffCheckpoint();
  saved_bytes_ = bytes.size();
  WireReader reader(bytes);
  Checkpoint checkpoint;
  std::ranges::copy(reader.Bytes(checkpoint.seed.size()), checkpoint.seed.begin());
  codec::Read(reader, codec::Fixed(time_), requests_, checkpoint.state);
  while (!reader.rest().empty()) Remember(codec::Take<Remembered>(reader));
  if (!reader.ok() || time_ < 0) return std::nullopt;
  return checkpoint;
}

}  // namespace cairn::primary
