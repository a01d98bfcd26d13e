// OwnerCheck: names the objects, versions and parts whose slices are lost, or lack references.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "proto/cairn/disks.pb.h"
#include "src/library/node/timer.h"
#include "src/objects/manager/desk.h"

namespace cairn::objects {

struct Loss {
  std::vector<BlockRange> blocks;
  bool unreachable = false;  // a copy that did not answer may have them
};
using Losses = std::map<uint64_t, Loss>;  // by extent

class OwnerCheck {
 public:
  // It adds to `report`, and waits while that has many objects. `done` runs in a later turn.
  OwnerCheck(const ManagerDesk& desk, const Losses& losses, diskspb::CheckReport* report,
             absl::AnyInvocable<void(const Status&)> done);

 private:
  struct Owner {
    std::string key;
    pb::SliceList list;
    // Of the slices that were compared:
    uint32_t slices = 0;
    uint64_t bytes = 0;
    std::map<diskspb::CheckReport::Object::Harm, uint64_t> harmed = {};
  };

  void ReadOwners();
  void CompareSome();
  // Returns how many slices it has compared.
  Result<size_t> Compare(Owner& owner);
  Result<bool> IsReferenced(const Owner& owner, const Slice& slice);
  Status Report(const Owner& owner);

  const ManagerDesk& desk_;
  const Losses& losses_;
  diskspb::CheckReport* const report_;
  absl::AnyInvocable<void(const Status&)> done_;
  std::map<uint64_t, std::string> buckets_;  // their names
  std::string from_;
  bool read_all_ = false;
  std::deque<Owner> left_;
  ExtentId known_;  // the last extent whose record was found
  LedgerScanner scanner_;
  node::Timer pause_;
};

}  // namespace cairn::objects
