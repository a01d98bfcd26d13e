// For commands that make a member: the flags of `cairn server` that say who it is, and their result.
#pragma once

#include <string_view>

#include "src/cluster/datadir/folder.h"
#include "src/cluster/datadir/identity.h"

namespace cairn::frontend {

// Who a member would be at its first start, and where it would keep its data.
struct NewMember {
  datadir::Identity identity;
  datadir::OfflineFolder folder;  // its files may be created
};

extern const std::string_view kMemberFlagsHelp;
bool IsMemberFlag(std::string_view name);

}  // namespace cairn::frontend
