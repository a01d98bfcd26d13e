// OwnDisks: keeps this machine's disks open and served. It tries again those that fail, so a disk may
// be mounted late, or emptied, while the process runs. Use it on the data loop.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "proto/cairn/ledger.pb.h"
#include "src/env/env.h"
#include "src/env/timer.h"
#include "src/objects/chain/data_node.h"
#include "src/objects/disk/disk.h"

namespace cairn::objects {

struct DiskList {
  uint64_t store_id = 0;
  std::vector<pb::DiskRecord> open;
  std::vector<std::string> unusable;  // "PATH: REASON"
  bool shares_room = false;           // some of the open ones are on one file system
};

class OwnDisks {
 public:
  using OnChanged = std::function<void(DiskList)>;

  // `node` outlives this object. There is one DiskOptions for each disk.
  OwnDisks(env::Env env, DataNode& node, std::vector<DiskOptions> disks, OnChanged changed);
  OwnDisks(const OwnDisks&) = delete;
  OwnDisks& operator=(const OwnDisks&) = delete;
  ~OwnDisks();

  // Closes all disks, and opens them for this store.
  void SetStore(uint64_t store_id);
  // Call this about once a second.
  void Check();

 private:
  struct Slot {
    DiskOptions options;
    std::unique_ptr<Disk> disk = nullptr;
    bool opening = false, served = false;
    bool withdrawn = false;  // it has failed, and waits for its jobs
    Status failure = {};     // of the last attempt
    DiskId seen = {};        // at the last attempt, if it found an identity
  };

  void Open(Slot& slot);
  void OnOpened(Slot& slot, Status opened);
  Status RefuseClone(const Slot& slot);
  void Withdraw(Slot& slot);
  void Close(Slot& slot);
  void CloseWithdrawn();
  void TellIfChanged();

  const env::Env env_;
  DataNode& node_;
  const OnChanged on_changed_;
  std::vector<Slot> slots_;
  uint64_t store_id_ = 0;
  bool changed_ = false;
  env::Timer closing_{env_.executor};
};

}  // namespace cairn::objects
