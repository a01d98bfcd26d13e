#include "src/replication/wal/reusable_segment.h"

#include <algorithm>
#include <cstring>
#include <span>
#include <utility>
#include <vector>

#include "src/base/mutation.h"
#include "src/env/disk_reads.h"
#include "src/replication/wal/format.h"

namespace cairn::wal {
namespace {

constexpr uint64_t kWordBytes = sizeof(uint64_t);
constexpr uint64_t kLastWordAt = kSectorBytes - kWordBytes;
constexpr uint64_t kCopyBytes = 256 << 10;  // stays in the processor's cache

// The first and last word of a sector, as they are on the disk. In a note, 0 matches nothing.
struct Edges {
  uint64_t first = 0, last = 0;
  friend bool operator==(const Edges&, const Edges&) = default;
};

Edges EdgesOf(const char* sector) {
  Edges edges;
  std::memcpy(&edges.first, sector, kWordBytes);
  std::memcpy(&edges.last, sector + kLastWordAt, kWordBytes);
  return edges;
}

std::span<char> BytesOf(std::vector<Edges>& notes) {
  return {reinterpret_cast<char*>(notes.data()), notes.size() * sizeof(Edges)};
}

class ReusableSegment final : public env::File {
 public:
  ReusableSegment(std::unique_ptr<env::File> file, uint64_t generation, uint64_t bytes)
      : file_(std::move(file)),
        generation_(generation),
        bytes_(bytes),
        mask_(MUTATION("reused-segment-unmasked") ? 0 : FillWord(~generation, 0)) {}

  // Only sectors that are read whole can show as fill.
  Result<size_t> ReadAt(uint64_t offset, std::span<char> into) override {
    into = into.first(std::min<uint64_t>(into.size(), bytes_ - std::min(offset, bytes_)));
    const Result<size_t> read = file_->ReadAt(offset, into);
    if (!read.ok()) return read;
    into = into.first(*read);
    const uint64_t begin = std::max(RoundUp(offset), kFirstRecord) / kSectorBytes;
    const uint64_t end = std::max(begin, (offset + into.size()) / kSectorBytes);
    std::vector<Edges> notes(end - begin);
    const auto noted = env::ReadAround(*file_, bytes_ + begin * sizeof(Edges), BytesOf(notes));
    if (!noted.ok()) return noted;
    Mask(offset, into);
    for (uint64_t sector = begin; sector < end; ++sector) {
      ShowOld(sector, notes[sector - begin], into.data() + (sector * kSectorBytes - offset));
    }
    return read;
  }

  Status WriteAt(uint64_t offset, std::span<const std::string_view> pieces) override {
    const auto write_copy = [&] {
      const uint64_t at = std::exchange(offset, offset + copy_.size());
      Mask(at, copy_);
      Status written = file_->WriteAt(at, copy_);
      copy_.clear();
      return written;
    };
    for (std::string_view piece : pieces) {
      while (!piece.empty()) {
        const size_t part = std::min(piece.size(), kCopyBytes - copy_.size());
        copy_.append(piece.substr(0, part));
        piece.remove_prefix(part);
        if (copy_.size() < kCopyBytes) continue;
        if (Status s = write_copy(); !s.ok()) return s;
      }
    }
    return copy_.empty() ? OkStatus() : write_copy();
  }

  Status Sync() override { return file_->Sync(); }
  Status Allocate(uint64_t size) override { return file_->Allocate(size); }
  Status Truncate(uint64_t size) override { return file_->Truncate(size); }
  Result<uint64_t> Size() override { return bytes_; }

 private:
  // Puts the mask on the edges of the sectors in `bytes`, or takes it off.
  void Mask(uint64_t offset, std::span<char> bytes) const {
    const uint64_t end = offset + bytes.size();
    for (uint64_t sector = std::max(offset, kFirstRecord) / kSectorBytes;
         sector * kSectorBytes < end; ++sector) {
      for (const uint64_t word : {sector * kSectorBytes, sector * kSectorBytes + kLastWordAt}) {
        for (uint64_t at = std::max(word, offset); at < std::min(word + kWordBytes, end); ++at) {
          bytes[at - offset] ^= static_cast<char>(mask_ >> (8 * (at - word)));
        }
      }
    }
  }

  // The mask is off `bytes` already.
  void ShowOld(uint64_t sector, Edges note, char* bytes) const {
    const Edges now = EdgesOf(bytes);
    const uint64_t fill = FillWord(generation_, sector);
    const bool first = note.first != 0 && (now.first ^ mask_) == note.first;
    const bool last = note.last != 0 && (now.last ^ mask_) == note.last;
    if (first && last) return Fill(generation_, sector * kSectorBytes, {bytes, kSectorBytes});
    if (first) std::memcpy(bytes, &fill, kWordBytes);
    if (last) std::memcpy(bytes + kLastWordAt, &fill, kWordBytes);
  }

  const std::unique_ptr<env::File> file_;
  const uint64_t generation_, bytes_;
  // Without it, a sector could be written with the edges that it had, and would seem old. All sectors
  // have the same, so that a record in a wrong place is still recognised.
  const uint64_t mask_;
  std::string copy_;  // of what is being written
};

// False also if a sector has turned to zeros, which no note can say.
bool ReadEdges(env::File& file, std::vector<Edges>* notes) {
  std::string piece;
  for (size_t sector = 0; sector < notes->size();) {
    piece.resize(std::min(kCopyBytes, (notes->size() - sector) * kSectorBytes));
    const Result<size_t> read = file.ReadAt(sector * kSectorBytes, piece);
    if (!read.ok() || *read < piece.size()) return false;
    for (size_t at = 0; at < piece.size(); at += kSectorBytes) {
      const Edges edges = EdgesOf(piece.data() + at);
      if (sector * kSectorBytes >= kFirstRecord && (edges.first == 0 || edges.last == 0))
        return false;
      (*notes)[sector++] = edges;
    }
  }
  return true;
}

}  // namespace

uint64_t ReusableFileBytes(uint64_t segment_bytes) {
  return segment_bytes + segment_bytes / kSectorBytes * sizeof(Edges) + kWordBytes;
}

Result<std::unique_ptr<env::File>> OpenSegmentFile(env::FileSystem& files, const std::string& path,
                                                   env::OpenMode mode) {
  auto file = files.Open(path, mode);
  if (!file.ok()) return file;
  const Result<uint64_t> size = (*file)->Size();
  if (!size.ok()) return size.status();
  if (*size % kSectorBytes == 0 || *size < kFirstRecord) return file;
  std::string heads(kFirstRecord, '\0');
  if (const auto read = env::ReadAround(**file, 0, heads); !read.ok()) return read.status();
  auto head = Unseal<SegmentHead>(heads);
  if (!head) head = Unseal<SegmentHead>(std::string_view(heads).substr(kHeadCopyOffset));
  if (!head) return Damage(path, 0, "segment head damaged");
  // With any other size it is damaged, which CheckSegment reports.
  if (*size != ReusableFileBytes(head->segment_bytes)) return file;
  return AsReusableSegment(*std::move(file), head->generation, head->segment_bytes);
}

std::unique_ptr<env::File> AsReusableSegment(std::unique_ptr<env::File> file, uint64_t generation,
                                             uint64_t segment_bytes) {
  return std::make_unique<ReusableSegment>(std::move(file), generation, segment_bytes);
}

Result<bool> NoteOldSectors(env::File& file, uint64_t segment_bytes, bool was_reusable,
                            env::File* on_disk) {
  std::vector<Edges> notes(segment_bytes / kSectorBytes);
  bool noted = was_reusable && ReadEdges(file, &notes);
  if (noted && on_disk != nullptr) {
    std::vector<Edges> durable(notes.size());
    noted = ReadEdges(*on_disk, &durable) && env::DirectReads::Proven(*on_disk) && durable == notes;
  }
  if (!noted) std::ranges::fill(notes, Edges());
  const std::span<char> bytes = BytesOf(notes);
  if (Status s = file.WriteAt(segment_bytes, std::string_view(bytes.data(), bytes.size())); !s.ok())
    return s;
  return noted;
}

}  // namespace cairn::wal
