// For commands that make a member: the flags of `cairn server` that say who it is, and their result.
#pragma once

#include <string>
#include <vector>

#include "src/cluster/datadir/folder.h"
#include "src/cluster/datadir/identity.h"
#include "src/services/frontend/command.h"

namespace cairn::frontend {

// Who a member would be at its first start, and where it would keep its data.
struct NewMember {
  datadir::Identity identity;
  datadir::OfflineFolder folder;  // its files may be created
};

FlagGroup MemberFlags();
// Those that are given, for Invocation::read_member.
std::vector<std::string> MemberWords(const Invocation& call);

}  // namespace cairn::frontend
