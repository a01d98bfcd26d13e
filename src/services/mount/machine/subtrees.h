// Subtrees: folders with a quota and rights of their own. Each begins empty, and no inode enters or
// leaves one. So an inode's own record says who may reach it, and whose quota it uses.
#pragma once

#include "src/services/mount/machine/step_work.h"

namespace cairn::mount {

// The folder that the mount asks for. Errors are those of cmd::Attach.
Result<Ino> FindMountRoot(MachineTables& tables, const cmd::Attach& attach);
Status MakeSubtree(MachineTables& tables, const cmd::MakeSubtree& make);
Status SetSubtreeQuota(Metadata& metadata, const cmd::SetQuota& set);

}  // namespace cairn::mount
