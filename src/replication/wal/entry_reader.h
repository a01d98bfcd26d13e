// EntryReader: reads entries from the segments, and checks each one's data against its checksum.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/raft/types.h"
#include "src/replication/wal/group_log.h"
#include "src/replication/wal/record_reader.h"

namespace cairn::wal {

// Entries gathered for a caller: at least one, and more while their data fits.
struct EntryBatch {
  const size_t max_bytes;
  std::vector<raft::Entry> entries = {};
  size_t bytes = 0;

  bool HasRoom(size_t more) const { return entries.empty() || bytes + more <= max_bytes; }
  void Add(raft::Entry entry) {
    bytes += entry.data.size();
    entries.push_back(std::move(entry));
  }
};

class EntryReader {
 public:
  EntryReader(env::FileSystem& files, std::string directory, uint64_t log_id)
      : files_(files), directory_(std::move(directory)), log_id_(log_id) {}

  struct Outcome {
    Status status;
    // The first entry whose data is damaged. The status is Ok if the batch holds entries before it.
    std::optional<DamagedEntry> damaged = std::nullopt;
    // Head or meta of the record is damaged: a restart would not know which entries it has.
    bool record_damaged = false;
  };
  // Adds the entries [first, last] of a group, or as many as the batch has room for. All of them
  // are in the record at `place`.
  Outcome Read(GroupId group, const RecordRef& place, LogIndex first, LogIndex last,
               EntryBatch* batch);
  // Closes the files of segments that are no longer needed.
  void CloseBelow(uint64_t segment);

 private:
  struct OpenFile {
    uint32_t segment = 0;
    std::string path;
    std::unique_ptr<env::File> file;
  };
  struct Record {
    RecordHead head;
    std::vector<Section> sections;
  };
  Result<const OpenFile*> Open(uint32_t segment);
  Result<Record> ReadRecord(const OpenFile& from, const RecordRef& place, GroupId group) const;

  env::FileSystem& files_;
  const std::string directory_;
  const uint64_t log_id_;
  std::vector<OpenFile> open_;  // the last used one is at the end
};

}  // namespace cairn::wal
