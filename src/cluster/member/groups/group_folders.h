// Where a member keeps the groups other than the first
// (docs/reference/formats/records.md#map-of-stores):
//
//   groups/catalog      the newest map that the member knows, and which copies ask to rejoin
//   groups/ID           the state of a group, laid out like the first group's folder
//   groups/ID.removed   a state that is being deleted
//   groups/seed.NUMBER  the prepared state of a store that is being made
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "src/base/types.h"
#include "src/env/file.h"

namespace cairn::member {

// `first_store` is the first group's GroupOptions::store_folder.
inline std::string GroupsFolder(const std::string& first_store) {
  return env::ParentOf(first_store) + "/groups";
}

inline std::string GroupFolder(const std::string& groups, GroupId id) {
  return groups + "/" + std::to_string(id.value);
}

// A durable mvcc::FilesHome whose set came by Switch, at an entry above 0. The group's log begins
// after that entry, so other members get this state as a snapshot.
inline std::string SeedFolder(const std::string& groups, uint64_t seed) {
  return groups + "/seed." + std::to_string(seed);
}

struct FoundFolders {
  std::set<GroupId> groups;  // also those that are being deleted
  std::set<uint64_t> seeds;
};
Result<FoundFolders> FindGroupFolders(env::FileSystem& files, const std::string& groups);

// Call it before the group's files are opened. With a `seed` other than 0, a missing folder is
// taken from there.
Status PrepareGroupFolder(env::FileSystem& files, const std::string& groups, GroupId id,
                          uint64_t seed);
// A crash leaves all of the state or none. Ok if there is no such folder.
Status RemoveGroupFolder(env::FileSystem& files, const std::string& groups, GroupId id);

}  // namespace cairn::member
