// Subtrees: folders with a quota and rights of their own. No link or rename takes an inode into or out
// of one. So an inode's own record says who may reach it, and whose quota it uses.
//
// Rights name paths, and anybody may be able to rename the folders above a subtree. So a right applies
// only while the subtree is at the path that an operator has given it.
//
// An existing folder is *adopted* from the top down, over many entries, while mounts go on.
#pragma once

#include "src/services/mount/machine/step_work.h"

namespace cairn::mount {

// The folder that the mount asks for. Errors are those of cmd::Attach.
Result<MountRoot> FindMountRoot(MachineTables& tables, const cmd::Attach& attach);
Status MakeSubtree(MachineTables& tables, const cmd::MakeSubtree& make);
Status SetSubtreeQuota(MachineTables& tables, const cmd::SetQuota& set);

}  // namespace cairn::mount
