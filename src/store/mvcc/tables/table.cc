#include "src/store/mvcc/tables/table.h"

#include <algorithm>

#include "src/base/wire.h"
#include "src/store/mvcc/codec.h"

namespace cairn::mvcc::tables {

int64_t RevisionOf(std::string_view key) { return MainOfVersionKey(key).value_or(0); }

Result<std::string_view> Table::Loaded::Get(const StoredFile& file, Place place, Wait wait) {
  const std::string* known = bytes_;
  if (known != nullptr) return std::string_view(*known);
  // It is too large for a loop, even if the page cache has it.
  if (wait == Wait::kNo) return Status(StatusCode::kUnavailable, {});
  auto read = std::make_unique<std::string>();
  if (Status s = file.Read(place, wait, read.get()); !s.ok()) return s;
  if (bytes_.compare_exchange_strong(known, read.get())) known = read.release();
  return std::string_view(*known);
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
