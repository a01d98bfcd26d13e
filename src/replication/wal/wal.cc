#include "src/replication/wal/wal.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"
#include "src/replication/wal/format.h"
#include "src/replication/wal/recovery.h"
#include "src/replication/wal/reusable_segment.h"
#include "src/replication/wal/segment_files.h"
#include "src/replication/wal/wal_impl.h"

namespace cairn::wal {
namespace {

Result<std::unique_ptr<env::File>> OpenSegment(env::FileSystem& files, const std::string& directory,
                                               uint64_t number) {
  auto file =
      OpenSegmentFile(files, directory + "/" + SegmentName(number), env::OpenMode::kReadWrite);
  if (!file.ok()) return file;
  // On Btrfs, a segment that was copied here, or made by an earlier version, has no reserved room.
  if (Status s = (*file)->Allocate(0); !s.ok()) return s;
  return file;
}

// Creates the first segment of a new log.
Result<std::unique_ptr<env::File>> StartLog(env::Env env, const Options& options,
                                            RecoveredLog* found) {
  if (Status s = env::SyncFoldersAbove(env.files, options.directory); !s.ok()) return s;
  SegmentPlan plan;
  plan.directory = options.directory;
  plan.log_id = options.log_id != 0 ? options.log_id : DrawLogId(env.executor.random());
  plan.number = 1;
  plan.generation = env.executor.random().Next();
  plan.bytes = options.segment_bytes;
  if (!found->spares.empty()) {
    plan.spare = found->spares.back();
    found->spares.pop_back();
  } else if (FirstSegmentBytes(plan.bytes) < plan.bytes) {
    // The log has room for a whole segment from its start, even if others then fill the disk.
    if (Status s = AllocateSpare(env.files, plan.directory, 2, plan.bytes); !s.ok()) return s;
    found->spares.push_back(SpareName(2));
    plan.bytes = FirstSegmentBytes(plan.bytes);
  }
  found->log_id = plan.log_id;
  found->active = SegmentInfo{plan.number, plan.generation, plan.bytes};
  found->first_segment = plan.number;
  return PrepareSegment(env.files, plan);
}

// The names and records that recovery has read may only be in the page cache.
Status MakeDurable(env::FileSystem& files, const std::string& directory,
                   const RecoveredLog& found) {
  if (Status s = MakeRepairs(files, found.repairs); !s.ok()) return s;
  if (Status s = files.SyncDirectory(directory); !s.ok()) return s;
  // A crash may have come between naming a segment and recording that it may be in use.
  const uint64_t highest = (found.prepared ? found.prepared : found.active)->number;
  if (found.highest_named >= highest) return OkStatus();
  return env::ReplaceFile(files, directory + "/" + kIdentityName,
                          EncodeIdentity(found.log_id, highest, found.upgraded));
}

}  // namespace

Result<std::unique_ptr<Wal>> Wal::Open(env::Env env, Options options) {
  CHECK(options.segment_bytes >= kMinSegmentBytes && options.segment_bytes <= kMaxSegmentBytes &&
            options.segment_bytes % kSectorBytes == 0,
        "segment_bytes: 32 KiB to 1 GiB, whole sectors");
  env::FileSystem& files = env.files;
  const std::string& directory = options.directory;
  if (Status s = files.CreateDirectories(directory); !s.ok()) return s;
  auto found = Recover(files, directory, options.go_on_without_data);
  if (!found.ok()) return found.status();
  std::unique_ptr<env::File> file, next;
  if (!found->active) {
    auto made = StartLog(env, options, &*found);
    if (!made.ok()) return made.status();
    file = std::move(*made);
  } else {
    if (Status s = MakeDurable(files, directory, *found); !s.ok()) return s;
    auto opened = OpenSegment(files, directory, found->active->number);
    if (!opened.ok()) return opened.status();
    file = std::move(*opened);
    if (found->prepared) {
      opened = OpenSegment(files, directory, found->prepared->number);
      if (!opened.ok()) return opened.status();
      next = std::move(*opened);
    }
  }
  return std::unique_ptr<Wal>(std::make_unique<WalImpl>(env, std::move(options), std::move(*found),
                                                        std::move(file), std::move(next)));
}

Result<std::vector<raft::Entry>> Wal::ReadConfs(GroupId group, LogIndex first, LogIndex last) {
  constexpr size_t kReadBytes = 1 << 20;
  std::vector<raft::Entry> confs;
  for (LogIndex next = first; next <= last;) {
    auto entries = Read(group, next, last, kReadBytes);
    if (!entries.ok()) {
      if (std::ranges::count(Lost(group), next, &raft::EntryId::index) == 0) return entries;
      next = next.Next();
      continue;
    }
    next = entries->back().index.Next();
    for (raft::Entry& entry : *entries) {
      if (entry.type == raft::EntryType::kConfChange) confs.push_back(std::move(entry));
    }
  }
  return confs;
}

}  // namespace cairn::wal
