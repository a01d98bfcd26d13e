// Repairer: has disks pull the copies that are missing, for the weakest extents first.
#pragma once

#include <cstdint>
#include <deque>

#include "src/objects/manager/copier.h"
#include "src/objects/manager/desk.h"

namespace cairn::objects {

class Repairer {
 public:
  explicit Repairer(ManagerDesk& desk);
  void Tick();
  bool busy() const { return copier_.running() > 0; }

 private:
  // How many extents have fewer good copies than those at which the pass is.
  uint64_t CountWeaker() const;
  void MoveTo(uint32_t good);
  void GoOn();
  void ReadMore();
  void Begin(uint64_t number);
  void End(uint64_t number, const Status& status);

  ManagerDesk& desk_;
  // Where the pass is:
  uint32_t good_ = 0;
  uint64_t from_ = 0;
  uint64_t weaker_ = 0;  // CountWeaker when it came there
  bool reading_ = false, repaired_ = false, failed_ = false;
  std::deque<uint64_t> left_;
  Copier copier_;
  LedgerScanner scanner_;
  PassTimer timer_;
};

}  // namespace cairn::objects
