#include "src/services/jobs/worker/map_file.h"

#include <array>

#include "src/base/checksum.h"
#include "src/base/wire.h"
#include "src/services/jobs/worker/scratch.h"

namespace cairn::jobs {
namespace {

// An entry is a MapRange and a checksum, which fits only one place in one file.
constexpr size_t kIndexRangeBytes = 24;
constexpr size_t kIndexEntryBytes = kIndexRangeBytes + 8;

}  // namespace

uint64_t KeptMapFile::bytes() const { return index_offset + reducers * kIndexEntryBytes; }

Status KeptMapFile::WriteIndex(env::FileSystem& files, std::span<const MapRange> ranges) const {
  CHECK(ranges.size() == reducers);
  std::string index;
  WireWriter out(&index);
  for (uint32_t i = 0; i < reducers; ++i) {
    out.U64(ranges[i].offset);
    out.U64(ranges[i].bytes);
    out.U64(ranges[i].checksum);
    out.U64(Checksum(std::string_view(index).substr(i * kIndexEntryBytes), checksum + i));
  }
  const Result<std::unique_ptr<env::File>> file = files.Open(path, env::OpenMode::kCreate);
  return file.ok() ? (*file)->WriteAt(index_offset, index) : file.status();
}

Result<MapRange> KeptMapFile::ReadRange(env::File& file, uint32_t reducer) const {
  std::array<char, kIndexEntryBytes> entry{};
  if (Status s = ReadPiece(file, index_offset + reducer * entry.size(), entry); !s.ok()) return s;
  WireReader in({entry.data(), entry.size()});
  const MapRange range{in.U64(), in.U64(), in.U64()};
  if (in.U64() == Checksum({entry.data(), kIndexRangeBytes}, checksum + reducer)) return range;
  return Status(StatusCode::kDataLoss, "the index of " + path + " is damaged");
}

}  // namespace cairn::jobs
