// LostFiles: the file systems' part of `cairn objects drop-lost`. The ledger says which bytes are
// lost. To remove names, the member takes their locks as a mount would, so mounts may stay.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "proto/cairn/disks.pb.h"
#include "src/services/frontend/call_table.h"
#include "src/services/mount/cleaner/tenancy.h"
#include "src/services/mount/wiring/copy_routines.h"
#include "src/services/objects/calls.h"

namespace cairn::mount {

// The keys of their entries. Inodes do not know their names.
using KnownDirectories = std::map<Ino, std::string>;

// It lives on the first loop, and serves one call at a time.
class LostFiles {
 public:
  // All outlive it.
  LostFiles(member::HostView& host, CopyRoutines& copies, objects::Node& node)
      : host_(host), copies_(copies), node_(node) {}

  env::Routine<Result<diskspb::LostFiles>> Serve(
      const frontend::Incoming<objects::calls::kLostFiles>& call);

 private:
  env::Routine<Result<diskspb::LostFiles>> NextPage(const diskspb::LostFilesRequest& request,
                                                    env::Time deadline);

  member::HostView& host_;
  CopyRoutines& copies_;
  objects::Node& node_;
  bool busy_ = false;
  // Only the loop of this file system looks into them.
  GroupId known_;
  std::shared_ptr<KnownDirectories> directories_;
};

}  // namespace cairn::mount
