// Reads one transaction log of ZooKeeper from front to back.
//
// A log ends in zeros, because ZooKeeper makes room ahead. A crash, or a copy made while ZooKeeper
// runs, may leave the last record torn. A record counts as torn only if its last byte is missing
// and no whole record follows. Everything else is damage.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/services/zookeeper/backup/file_window.h"
#include "src/services/zookeeper/backup/transaction.h"

namespace cairn::zookeeper {

class LogReader {
 public:
  // `file` must outlive the reader.
  explicit LogReader(env::File& file) : file_(file) {}

  // Returns null at the end. Each transaction is valid until the next call.
  // DataLoss: the file is damaged, or is not a log.
  Result<const Transaction*> Next();
  // Where in the file a view of the last transaction begins.
  uint64_t OffsetOf(std::string_view view) const;
  // Whether a torn record was left out, once Next has returned null.
  bool torn() const { return torn_; }

 private:
  enum class Frame : uint8_t { kWhole, kUnfinished, kWrongChecksum };

  Status SkipHeader();
  // Sets record_.
  Frame FrameAt(uint64_t offset);
  // Examines what follows the last whole record.
  Status CheckTail();
  Status Damage(std::string_view what) const;

  FileWindow file_;
  uint64_t next_ = 0;  // the offset of the next frame
  std::string_view record_;
  std::optional<Transaction> transaction_;
  bool torn_ = false;
};

}  // namespace cairn::zookeeper
