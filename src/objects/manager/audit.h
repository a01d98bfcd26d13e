// Audit: has the disks read the named blocks of one extent, and reports the copies that lack some.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <optional>
#include <vector>

#include "src/objects/manager/desk.h"

namespace cairn::objects {

class Audit {
 public:
  enum class Depth {
    kGoodCopies,
    kAllCopies,
    kLastBlock,  // of all copies; the rest only if that shows damage, or if none is good
  };
  struct Outcome {
    uint64_t read_blocks = 0;
    uint32_t bad_copies = 0;       // that counted as good until now
    bool unanswered = false;       // some copy could not be read
    std::vector<BlockRange> lost;  // named blocks that no copy has given
  };
  // Runs in a later turn, and may destroy the audit. An error comes from the store.
  using Done = absl::AnyInvocable<void(Result<Outcome>)>;

  Audit(ManagerDesk& desk, uint64_t extent, Depth depth, Done done);

 private:
  struct Asked {
    pb::Copy copy;
    std::optional<std::vector<BlockRange>> bad;  // not set: no answer
  };

  void Begin();
  void Verify(const pb::ExtentRecord& extent, const std::vector<BlockRange>& blocks);
  void OnVerified();
  void Judge(const std::vector<BlockRange>& live);
  void ReportNext();
  void End(const Status& status);

  ManagerDesk& desk_;
  const uint64_t number_;
  Depth depth_;
  Done done_;
  int attempts_ = 0;
  std::vector<Asked> asked_;
  size_t open_orders_ = 0;
  std::vector<pb::LedgerCommand> reports_;
  Outcome outcome_;
  LedgerScanner scanner_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects
