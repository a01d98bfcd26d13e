#include "src/store/mvcc/tables/table.h"

#include <algorithm>

#include "src/base/wire.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/tables/filter.h"

namespace cairn::mvcc::tables {

int64_t RevisionOf(std::string_view key) { return MainOfVersionKey(key).value_or(0); }

Result<SharedString> Table::Load(IndexCache::Slot& slot, Place place, Wait wait) const {
  // It is too large for a loop, even if the page cache has it.
  if (wait == Wait::kNo) return Status(StatusCode::kUnavailable, {});
  auto read = std::make_shared<std::string>();
  if (Status s = file_->Read(place, wait, read.get()); !s.ok()) return s;
  slot.Fill(read);
  return SharedString(std::move(read));
}

Result<SharedString> Table::Index(Wait wait) const {
  if (SharedString index = index_.Find()) return index;
  return Load(index_, facts_.index, wait);
}

// Without the filter, a question costs one block. So a filter displaces others only after the
// blocks have cost several times as much as reading it will.
Result<bool> Table::MayHave(uint64_t hash, Wait wait) const {
  constexpr uint64_t kFilterBytesForEachQuestion = 512;
  if (const SharedString filter = filter_.Find()) return MayContain(*filter, hash);
  const uint64_t bytes = facts_.filter.bytes;
  if (!file_->indexes().HasRoom(bytes) && ++unfiltered_ <= bytes / kFilterBytesForEachQuestion)
    return true;
  const Result<SharedString> filter = Load(filter_, facts_.filter, wait);
  if (!filter.ok()) return filter.status();
  unfiltered_ = 0;
  return MayContain(**filter, hash);
}

std::span<const std::shared_ptr<const Table>> TablesFrom(
    std::span<const std::shared_ptr<const Table>> tables, std::string_view key) {
  const auto before = [key](const auto& table) { return table->facts().last < key; };
  return {std::ranges::partition_point(tables, before), tables.end()};
}

void EncodeAddress(const Address& address, std::string* to) {
  to->clear();
  WireWriter w(to);
  w.Varint(address.file);
  w.Varint(address.place.offset);
  w.Varint(address.place.bytes);
}

std::optional<Address> DecodeAddress(std::string_view bytes) {
  WireReader r(bytes);
  const Address address{r.Varint(), {r.Varint(), r.Varint()}};
  return r.done() ? std::optional(address) : std::nullopt;
}

uint64_t Run::TableBytes() const {
  uint64_t bytes = 0;
  for (const auto& table : tables) bytes += table->file()->bytes();
  return bytes;
}

uint64_t Run::LiveValueBytes() const {
  uint64_t bytes = 0;
  for (const auto& [number, file] : values) bytes += file.live_bytes;
  return bytes;
}

uint64_t Run::DeadValueBytes() const {
  uint64_t bytes = 0;
  for (const auto& [number, file] : values) bytes += file.dead_bytes();
  return bytes;
}

Result<Address> Run::Resolve(std::string_view entry_value) const {
  const std::optional<Address> address = DecodeAddress(entry_value);
  if (address && values.contains(address->file)) return *address;
  return Status(StatusCode::kDataLoss, "store damaged: a table names a value that no file has");
}

Status Run::ReadValue(std::string_view entry_value, Wait wait, std::string* to) const {
  const Result<Address> address = Resolve(entry_value);
  if (!address.ok()) return address.status();
  return values.at(address->file).file->Read(address->place, wait, to);
}

}  // namespace cairn::mvcc::tables
