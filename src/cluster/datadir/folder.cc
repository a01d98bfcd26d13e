#include "src/cluster/datadir/folder.h"

#include "src/cluster/member/groups/group_folders.h"

namespace cairn::datadir {

std::string LogFolder(const OfflineFolder& folder) {
  return folder.wal_dir.empty() ? folder.data_dir + "/member/wal" : folder.wal_dir;
}

std::string GroupsFolder(const OfflineFolder& folder) {
  return member::GroupsFolder(folder.data_dir + "/member/store");
}

std::string StoreFolder(const OfflineFolder& folder, GroupId group) {
  return group == folder.group ? folder.data_dir + "/member/store"
                               : member::GroupFolder(GroupsFolder(folder), group);
}

}  // namespace cairn::datadir
