#include "src/replication/wal/entry_reader.h"

#include <algorithm>
#include <span>

#include "src/base/checksum.h"
#include "src/replication/wal/format.h"
#include "src/replication/wal/reusable_segment.h"

namespace cairn::wal {
namespace {

constexpr size_t kMaxOpenFiles = 4;

// Sectors that the disk cannot read come out as zeros, which match no checksum.
Status ReadExactly(env::File& file, const std::string& path, uint64_t offset,
                   std::span<char> into) {
  auto got = env::ReadAround(file, offset, into);
  if (!got.ok()) return ReadFailure(path, offset, got.status());
  if (*got != into.size()) return Damage(path, offset + *got, "segment cut short");
  return OkStatus();
}

}  // namespace

EntryReader::Outcome EntryReader::Read(GroupId group, const RecordRef& place, LogIndex first,
                                       LogIndex last, EntryBatch* batch) {
  const auto opened = Open(place.segment);
  if (!opened.ok()) {
    return {.status = opened.status(),
            .record_damaged = opened.status().code() == StatusCode::kDataLoss};
  }
  const OpenFile& from = **opened;
  const auto record = ReadRecord(from, place, group);
  if (!record.ok()) {
    return {.status = record.status(),
            .record_damaged = record.status().code() == StatusCode::kDataLoss};
  }
  const auto& [head, sections] = *record;
  // A record may hold several writes of a group that begin at this index. The last one counts.
  const auto section = std::find_if(sections.rbegin(), sections.rend(), [&](const Section& s) {
    return !s.entries.empty() && s.first_index == place.first;
  });
  if (section == sections.rend() || last - section->first_index >= section->entries.size()) {
    return {Damage(from.path, place.offset, "found another record in this place")};
  }
  uint64_t at = head.offset + head.data_at() + section->data_at;
  const size_t begin = first - section->first_index;
  for (size_t i = 0; i < begin; ++i) at += section->entries[i].length;
  uint64_t length = 0;
  size_t end = begin;
  for (const size_t limit = last - section->first_index + 1; end < limit; ++end) {
    const uint64_t more = section->entries[end].length;
    const bool has_one = end > begin || !batch->entries.empty();
    if (has_one && batch->bytes + length + more > batch->max_bytes) break;
    length += more;
  }
  BytesArena arena(0);
  auto [to, data] = arena.Allocate(length);
  if (length > 0) {
    if (Status s = ReadExactly(*from.file, from.path, at, {to, length}); !s.ok()) return {s};
  }
  size_t in_data = 0;
  for (size_t i = begin; i < end; ++i) {
    const EntryHead& entry = section->entries[i];
    const LogIndex index = section->first_index + i;
    SharedBytes slice = data.Slice(in_data, entry.length);
    if (Checksum(slice.view()) != entry.checksum) {
      const DamagedEntry damaged{group,
                                 index,
                                 {Term(entry.term), entry.type, entry.checksum, entry.length,
                                  place.segment, at + in_data}};
      if (!batch->entries.empty()) return {OkStatus(), damaged};
      return {Damage(from.path, at + in_data,
                     "data damaged (group " + std::to_string(group.value) + ", index " +
                         std::to_string(index.value) + ")"),
              damaged};
    }
    in_data += entry.length;
    batch->Add({Term(entry.term), index, entry.type, std::move(slice)});
  }
  return {OkStatus()};
}

Result<EntryReader::Record> EntryReader::ReadRecord(const OpenFile& from, const RecordRef& place,
                                                    GroupId group) const {
  const std::string& path = from.path;
  std::string bytes(kFirstReadBytes, '\0');
  auto got = env::ReadAround(*from.file, place.offset, bytes);
  if (!got.ok()) return ReadFailure(path, place.offset, got.status());
  bytes.resize(*got);
  const auto head = Unseal<RecordHead>(bytes);
  if (!head) return Damage(path, place.offset, "record head damaged");
  if (head->prefix.log_id != log_id_ || head->segment != place.segment ||
      head->offset != place.offset) {
    return Damage(path, place.offset, "found another record in this place");
  }
  const size_t had = bytes.size();
  if (sizeof(RecordHead) + head->meta_bytes > had) {
    bytes.resize(sizeof(RecordHead) + head->meta_bytes);
    Status s = ReadExactly(*from.file, path, place.offset + had, std::span(bytes).subspan(had));
    if (!s.ok()) return s;
  }
  const auto meta = std::string_view(bytes).substr(sizeof(RecordHead), head->meta_bytes);
  if (Checksum(meta) != head->meta_checksum) {
    return Damage(path, place.offset, "record head damaged");
  }
  auto sections = DecodeSections(*head, meta, group);
  if (!sections.ok()) return Damage(path, place.offset, sections.status().message());
  return Record{*head, std::move(*sections)};
}

Result<const EntryReader::OpenFile*> EntryReader::Open(uint32_t segment) {
  const auto it = std::ranges::find(open_, segment, &OpenFile::segment);
  if (it != open_.end()) {
    std::rotate(it, it + 1, open_.end());
    return &open_.back();
  }
  std::string path = directory_ + "/" + SegmentName(segment);
  auto file = OpenSegmentFile(files_, path, env::OpenMode::kRead);
  if (!file.ok()) return ReadFailure(path, 0, file.status());
  if (open_.size() == kMaxOpenFiles) open_.erase(open_.begin());
  open_.push_back({segment, std::move(path), std::move(*file)});
  return &open_.back();
}

void EntryReader::CloseBelow(uint64_t segment) {
  std::erase_if(open_, [segment](const OpenFile& f) { return f.segment < segment; });
}

}  // namespace cairn::wal
