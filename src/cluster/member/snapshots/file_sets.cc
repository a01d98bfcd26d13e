#include "src/cluster/member/snapshots/file_sets.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/increment.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::member {
namespace {

using mvcc::SortedFiles;

// An increment must be at least this many times smaller than the whole. Each of its bytes costs
// both sides more than a byte that is only copied.
constexpr uint64_t kLeastGain = 2;
// It may take one part in this many of the free disk space. The member itself needs the rest.
constexpr uint64_t kPartOfRoom = 4;

Status CheckLast(SortedFiles& files, raft::EntryId last) {
  const auto point = mvcc::ReadDurablePoint(files);
  if (!point.ok()) return point.status();
  if (!point->has_value() || (*point)->applied != last) {
    return {StatusCode::kDataLoss, "the fetched files do not match the snapshot's last entry"};
  }
  return OkStatus();
}

}  // namespace

Status VerifyParts(SortedFiles& files, const std::vector<SortedFiles::Part>& before,
                   const std::atomic<bool>& stop) {
  const auto parts = files.Parts();
  if (!parts.ok()) return parts.status();
  for (const SortedFiles::Part& part : *parts) {
    if (stop) return {StatusCode::kCancelled, "it is no longer wanted"};
    if (std::ranges::find(before, part.name, &SortedFiles::Part::name) != before.end()) continue;
    if (Status s = files.VerifyPart(part); !s.ok()) return s;
  }
  return OkStatus();
}

FilesKind SimFilesKind(uint64_t file_bytes) {
  const mvcc::tables::Options options = mvcc::tables::SmallOptions(file_bytes);
  FilesKind kind;
  kind.open = [options](env::FileSystem& files, const std::string& folder) {
    return mvcc::tables::Open(files, folder, options);
  };
  kind.open_to_read = [options](env::FileSystem& files, const std::string& folder) {
    return mvcc::tables::OpenToRead(files, folder, options);
  };
  return kind;
}

Status VerifySet(env::FileSystem& system, const FilesKind& kind, const std::string& folder,
                 raft::EntryId last, const std::atomic<bool>& stop) {
  auto files = kind.open(system, folder);
  if (!files.ok()) return files.status();
  if (Status s = VerifyParts(**files, {}, stop); !s.ok()) return s;
  return CheckLast(**files, last);
}

Result<bool> MakeIncrementSet(env::FileSystem& system, const FilesKind& kind,
                              const std::string& whole, const std::string& folder, int64_t since,
                              const std::atomic<bool>& stop) {
  // Remains of an earlier attempt.
  if (Status s = env::RemoveTree(system, folder); !s.ok()) return s;
  const auto make = [&]() -> Result<bool> {
    const auto from = kind.open_to_read(system, whole);
    if (!from.ok()) return from.status();
    const auto to = kind.open(system, folder);
    if (!to.ok()) return to.status();
    const auto room = system.Space(folder);
    if (!room.ok()) return room.status();
    const uint64_t most =
        std::min((*from)->SizeBytes() / kLeastGain, room->free_bytes / kPartOfRoom);
    return mvcc::MakeIncrement(**from, {.since = since, .most_bytes = most}, stop, **to);
  };
  const Result<bool> made = make();
  if (made.ok() && *made) return made;
  if (Status s = env::RemoveTree(system, folder); !s.ok()) return s;
  return made;
}

Status AddIncrementSet(env::FileSystem& system, const FilesKind& kind, const std::string& increment,
                       const std::string& set, raft::EntryId last, const std::atomic<bool>& stop) {
  {
    const auto files = kind.open(system, set);
    if (!files.ok()) return files.status();
    const auto had = (*files)->Parts();
    if (!had.ok()) return had.status();
    {
      const auto added = kind.open_to_read(system, increment);
      if (!added.ok()) return added.status();
      if (Status s = mvcc::AddIncrement(**added, stop, **files); !s.ok()) return s;
    }
    if (Status s = VerifyParts(**files, *had, stop); !s.ok()) return s;
    if (Status s = CheckLast(**files, last); !s.ok()) return s;
  }
  return env::RemoveTree(system, increment);
}

Status RemoveSets(env::FileSystem& system, const std::vector<std::string>& folders) {
  Status result;
  for (const std::string& folder : folders) {
    if (Status s = env::RemoveTree(system, folder); !s.ok()) result = s;
  }
  return result;
}

}  // namespace cairn::member
