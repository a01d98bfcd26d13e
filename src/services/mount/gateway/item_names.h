// How the audit log and `cairn trace` name a change. A member knows files by their inodes, not their paths.
#pragma once

#include <string>
#include <string_view>

#include "src/services/mount/tree/item.h"

namespace cairn::mount {

std::string_view CallOfItem(const Item& item);
// An inode, or the inode of a folder with a name in it.
std::string KeyOfItem(const Item& item);

}  // namespace cairn::mount
