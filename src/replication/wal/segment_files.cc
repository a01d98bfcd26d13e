#include "src/replication/wal/segment_files.h"

#include <algorithm>
#include <cstring>

#include "src/base/mutation.h"
#include "src/env/disk_reads.h"
#include "src/replication/wal/format.h"
#include "src/replication/wal/reusable_segment.h"

namespace cairn::wal {
namespace {

// Fill is written and synced in pieces of this size. So a sync of the log never waits for a whole
// segment of fill.
constexpr uint64_t kFillPieceBytes = 1 << 20;

template <class Head>
void PutHeads(Head head, std::string* to) {
  Seal(&head);
  std::memcpy(to->data(), &head, sizeof head);
  head.prefix.copy = 1;
  Seal(&head);
  std::memcpy(to->data() + kHeadCopyOffset, &head, sizeof head);
}

// Writes the heads, and fill up to `end`.
Status WriteFill(env::File& file, const SegmentPlan& plan, uint64_t end) {
  std::string piece(std::min(kFillPieceBytes, end), '\0');
  for (uint64_t at = 0; at < end; at += piece.size()) {
    piece.resize(std::min<uint64_t>(piece.size(), end - at));
    Fill(plan.generation, at, piece);
    if (at == 0) {
      SegmentHead head;
      head.prefix.log_id = plan.log_id;
      head.segment = plan.number;
      head.generation = plan.generation;
      head.segment_bytes = plan.bytes;
      std::fill_n(piece.begin(), kFirstRecord, '\0');
      PutHeads(head, &piece);
    }
    if (Status s = file.WriteAt(at, piece); !s.ok()) return s;
    if (Status s = file.Sync(); !s.ok()) return s;
  }
  return OkStatus();
}

Status AllocateWhole(env::File& file, uint64_t had_bytes, uint64_t bytes) {
  Status allocated = file.Allocate(bytes);
  // The part that it has got may be all the room that the disk had.
  if (!allocated.ok() && had_bytes == 0) (void)file.Truncate(0);
  return allocated;
}

}  // namespace

Status AllocateSpare(env::FileSystem& files, const std::string& directory, uint64_t number,
                     uint64_t segment_bytes) {
  const auto file = files.Open(directory + "/" + SpareName(number), env::OpenMode::kCreateNew);
  return file.ok() ? AllocateWhole(**file, 0, ReusableFileBytes(segment_bytes)) : file.status();
}

Result<std::unique_ptr<env::File>> PrepareSegment(env::FileSystem& files, const SegmentPlan& plan) {
  const std::string folder = plan.directory + "/";
  const std::string from = folder + (plan.spare.empty() ? SpareName(plan.number) : plan.spare);
  const std::string name = folder + SegmentName(plan.number);
  auto file = files.Open(from, env::OpenMode::kCreate);
  if (!file.ok()) return file.status();
  auto size = (*file)->Size();
  if (!size.ok()) return size.status();
  const uint64_t file_bytes = plan.reusable ? ReusableFileBytes(plan.bytes) : plan.bytes;
  if (*size > file_bytes) {
    if (Status s = (*file)->Truncate(file_bytes); !s.ok()) return s;
  }
  if (Status s = AllocateWhole(**file, *size, file_bytes); !s.ok()) return s;
  Result<bool> noted = false;
  if (plan.reusable) {
    Result<std::unique_ptr<env::File>> on_disk = std::unique_ptr<env::File>();
    if (plan.spare_is_inherited)
      on_disk = env::UncachedFiles(files).Open(from, env::OpenMode::kRead);
    if (!on_disk.ok()) return on_disk.status();
    noted = NoteOldSectors(**file, plan.bytes, plan.spare_is_sound && *size == file_bytes,
                           on_disk->get());
    if (!noted.ok()) return noted.status();
    file = AsReusableSegment(*std::move(file), plan.generation, plan.bytes);
  }
  if (Status s = WriteFill(**file, plan, *noted ? kFirstRecord : plan.bytes); !s.ok()) return s;
  if (Status s = files.Rename(from, name); !s.ok()) return s;
  if (MUTATION("directory-not-synced")) return std::move(*file);
  if (Status s = files.SyncDirectory(plan.directory); !s.ok()) return s;
  const std::string identity = EncodeIdentity(plan.log_id, plan.number, plan.upgraded);
  if (Status s = env::ReplaceFile(files, folder + kIdentityName, identity); !s.ok()) return s;
  return std::move(*file);
}

Result<std::vector<std::string>> RetireSegments(env::FileSystem& files,
                                                const std::string& directory,
                                                const std::vector<uint64_t>& numbers, size_t keep) {
  std::vector<std::string> spares;
  for (const uint64_t number : numbers) {
    const std::string name = directory + "/" + SegmentName(number);
    if (spares.size() < keep) {
      if (Status s = files.Rename(name, directory + "/" + SpareName(number)); !s.ok()) return s;
      spares.push_back(SpareName(number));
    } else if (Status s = files.Remove(name); !s.ok()) {
      return s;
    }
  }
  if (Status s = files.SyncDirectory(directory); !s.ok()) return s;
  return spares;
}

std::string EncodeIdentity(uint64_t log_id, uint64_t highest_segment, bool upgraded) {
  std::string contents(kHeadCopyOffset + kSectorBytes, '\0');
  IdentityHead head;
  head.prefix.log_id = log_id;
  if (upgraded) head.prefix.version = kUpgradedVersion;
  head.highest_segment = highest_segment;
  PutHeads(head, &contents);
  return contents;
}

Status UpgradeIdentity(env::FileSystem& files, const std::string& directory) {
  const auto head = ReadIdentity(files, directory);
  if (!head.ok()) return head.status();
  const std::string path = directory + "/" + kIdentityName;
  if (!*head) return Damage(path, 0, "file missing");
  return env::ReplaceFile(files, path,
                          EncodeIdentity((*head)->prefix.log_id, (*head)->highest_segment, true));
}

Result<std::optional<IdentityHead>> ReadIdentity(env::FileSystem& files,
                                                 const std::string& directory) {
  const std::string path = directory + "/" + kIdentityName;
  if (!files.Exists(path)) return std::optional<IdentityHead>();
  auto contents = env::ReadWholeFileAround(files, path);
  if (!contents.ok()) return ReadFailure(path, 0, contents.status());
  auto head = Unseal<IdentityHead>(*contents);
  if (!head && contents->size() > kHeadCopyOffset) {
    head = Unseal<IdentityHead>(std::string_view(*contents).substr(kHeadCopyOffset));
  }
  if (!head) return Damage(path, 0, "both copies damaged");
  if (head->prefix.version > kUpgradedVersion) {
    return Status(StatusCode::kUnimplemented,
                  path + " was written by a later version of cairn: start that version");
  }
  return head;
}

}  // namespace cairn::wal
