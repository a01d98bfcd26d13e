// What uploads and open extents pass to each other.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>

#include "src/base/bytes.h"
#include "src/env/time.h"
#include "src/objects/chain/budget.h"
#include "src/objects/chain/extents.h"

namespace cairn::objects {

class BufferedUpload;

// The ledger, for as long as one session lasts. Then it is null.
using SessionLedger = std::shared_ptr<LedgerClient*>;

// The session's hold on an extent. The open extent shares it with the uploads that have bytes
// there. So the release comes after the seal, and after every command that may name those bytes.
class ExtentHold {
 public:
  ExtentHold(SessionLedger ledger, ExtentId extent) : ledger_(std::move(ledger)), extent_(extent) {}
  ExtentHold(const ExtentHold&) = delete;
  ExtentHold& operator=(const ExtentHold&) = delete;
  ~ExtentHold() {
    if (*ledger_ != nullptr) (*ledger_)->Release(extent_);
  }

  void Seal(uint32_t blocks) {
    if (*ledger_ != nullptr) (*ledger_)->Seal(extent_, blocks);
  }

 private:
  SessionLedger ledger_;
  ExtentId extent_;
};

// Bytes of an upload that go into one append, and so become one slice.
struct Piece {
  BufferedUpload* upload = nullptr;  // null once it no longer wants them
  SharedBytes blocks;
  std::span<char> unstamped;  // the same memory, until it is first sent
  uint32_t offset = 0;        // of the data in `blocks`
  uint32_t length = 0;
  uint32_t row_blocks = 0;  // not 0: it fills, or nearly fills, a stripe's row of this size
  bool more = false;        // the upload's next piece is known to be of the same kind
  Budget::Loan loan;

  std::optional<Slice> slice;  // while a chain has it, and after it is durable
  bool durable = false;
  uint32_t failures = 0;
  env::Time delayed_since = env::Time::Never();  // its chain failed, or there was none
};

}  // namespace cairn::objects
