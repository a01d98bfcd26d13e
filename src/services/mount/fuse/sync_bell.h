// SyncBell: a second connection to the kernel, which only tells a mount of each plain `sync`.
//
// Before Linux 7.4, only a FUSE file system on a block device gets SYNCFS. A mount cannot be one,
// because that would change its type, its source and its NFS handles. But `sync` visits all file
// systems, even one that is mounted nowhere. So the mount keeps such a one, on an empty loop device.
#pragma once

#include "src/base/status.h"
#include "src/env/posix/descriptor.h"

namespace cairn::mount {

struct SyncBell {
  env::posix::Descriptor connection;  // it does not block, and has INIT waiting
  // The file system and its loop device go with this. Once INIT is answered, closing it waits for the
  // answer to DESTROY, even in a process that is killed. So a process must not keep both descriptors.
  env::posix::Descriptor file_system;
};

// It needs root, and has an effect from Linux 6.18 on.
Result<SyncBell> OpenSyncBell();

}  // namespace cairn::mount
