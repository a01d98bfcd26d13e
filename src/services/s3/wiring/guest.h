// Guest: another service that keeps bytes in the object store, such as the file systems. It needs the
// member's objects::Node, so S3's service starts and ends it.
#pragma once

#include <memory>

#include "src/base/status.h"
#include "src/env/time.h"
#include "src/services/common/service.h"

namespace cairn::objects {
class Node;
}

namespace cairn::s3 {

class Guest {
 public:
  // It is destroyed after the data loop has stopped, and before the node.
  class Running : public frontend::Running {
   public:
    // Not Ok: `cairn objects resume` could free bytes that it needs.
    virtual Status MayResume() const = 0;
  };

  virtual ~Guest() = default;

  // Whether it needs Node::writer() on this member. The member then has a disk.
  virtual bool writes() const = 0;
  // The store `files` is among the kinds already.
  virtual void AddStoreKinds(member::HostOptions& options) const = 0;
  // On every member, just before the data loop starts.
  virtual Result<std::unique_ptr<Running>> Start(const frontend::Process& process,
                                                 objects::Node& node,
                                                 env::Duration trash_time) const = 0;
};

}  // namespace cairn::s3
