// Janitor: the work that needs no disk. It purges the trash, ends the holds of backups, and releases
// what ended sessions had.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "src/objects/manager/desk.h"

namespace cairn::objects {

class Janitor {
 public:
  explicit Janitor(ManagerDesk& desk) : desk_(desk), scanner_(desk), sweep_timer_(desk) {}
  void Tick();

 private:
  void Purge();
  void SweepFrom(const LedgerKey& from);
  void Sweep(const std::vector<std::string>& keys);

  ManagerDesk& desk_;
  bool purging_ = false;
  uint64_t swept_ = 0, sweeping_ = 0;  // counts of ended sessions
  LedgerScanner scanner_;
  PassTimer sweep_timer_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects
