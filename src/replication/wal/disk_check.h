// CheckDisk: reads the durable part of the log and reports damage. It uses the same rules as
// recovery (record_reader.h), and changes nothing. It blocks, so it runs on a worker.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/replication/wal/record_reader.h"
#include "src/replication/wal/wal.h"

namespace cairn::wal {

struct DiskCheck {
  std::string directory;
  uint64_t log_id = 0;
  CheckPlace from;
  uint64_t about_bytes = 0;  // how much to read
  // The end of the durable part.
  uint64_t end_segment = 0;
  uint64_t end_offset = 0;
};

struct DiskCheckResult {
  // Ok: `next` is where to continue, or a default place at the end. DataLoss: `damaged_segment` is
  // damaged beyond repair.
  Status status;
  CheckPlace next;
  uint64_t damaged_segment = 0;

  struct LostEntry {
    DamagedEntry entry;
    uint64_t record = 0;  // where its record begins
  };
  std::vector<LostEntry> lost;
  // Heads with a wrong checksum, to be rewritten from their copies.
  struct DamagedHead {
    uint64_t segment = 0;
    Repair repair;
  };
  std::vector<DamagedHead> heads;
};

DiskCheckResult CheckDisk(env::FileSystem& files, const DiskCheck& check);

}  // namespace cairn::wal
