#include "src/cluster/member/groups/group_folders.h"

#include <charconv>

namespace cairn::member {

Result<FoundFolders> FindGroupFolders(env::FileSystem& files, const std::string& groups) {
  FoundFolders found;
  if (!files.Exists(groups)) return found;
  const auto names = files.List(groups);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    const size_t digits = name.find_first_of("0123456789");
    if (digits == std::string::npos) continue;
    uint64_t number = 0;
    std::from_chars(name.data() + digits, name.data() + name.size(), number);
    const std::string path = groups + "/" + name;
    if (path == SeedFolder(groups, number)) found.seeds.insert(number);
    const std::string folder = GroupFolder(groups, GroupId(number));
    if (GroupId(number) > kFirstGroup && (path == folder || path == folder + ".removed")) {
      found.groups.emplace(number);
    }
  }
  return found;
}

Status PrepareGroupFolder(env::FileSystem& files, const std::string& groups, GroupId id,
                          uint64_t seed) {
  const std::string folder = GroupFolder(groups, id);
  if (Status s = env::RemoveTree(files, folder + ".removed"); !s.ok()) return s;
  if (seed == 0) return OkStatus();
  if (!files.Exists(folder)) {
    if (Status s = files.Rename(SeedFolder(groups, seed), folder); !s.ok()) {
      return {s.code(),
              "the store's first state is missing; remove the store and restore it "
              "again: " +
                  s.message()};
    }
  }
  return files.SyncDirectory(groups);
}

// The folder is renamed first, because half of a state could be mistaken for a whole one.
Status RemoveGroupFolder(env::FileSystem& files, const std::string& groups, GroupId id) {
  const std::string folder = GroupFolder(groups, id);
  const std::string removed = folder + ".removed";
  if (files.Exists(folder)) {
    if (Status s = env::RemoveTree(files, removed); !s.ok()) return s;
    if (Status s = files.Rename(folder, removed); !s.ok()) return s;
  }
  if (Status s = files.SyncDirectory(groups); !s.ok()) return s;
  return env::RemoveTree(files, removed);
}

}  // namespace cairn::member
