// LostFiles: the file systems' part of `cairn objects drop-lost`. The ledger says which bytes are
// lost. To remove names, the member takes their locks as a mount would, so mounts may stay.
#pragma once

#include <memory>

#include "src/services/common/service.h"

namespace cairn::objects {
class Node;
}

namespace cairn::mount {

class LostFiles {
 public:
  // Both outlive it.
  LostFiles(member::HostView& host, objects::Node& node);
  ~LostFiles();

  frontend::RootCall AsCall();

 private:
  class Server;
  const std::unique_ptr<Server> server_;
};

}  // namespace cairn::mount
