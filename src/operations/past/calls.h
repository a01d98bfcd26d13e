// The call behind `cairn ls`, `cairn cat` and `cairn cp` (docs/using/past.md). The member keeps nothing
// between two calls, and judges each by the permissions of that moment.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "src/base/fields.h"
#include "src/base/json.h"
#include "src/services/frontend/call.h"
#include "src/services/frontend/permissions.h"

namespace cairn::past {

// One state of a store, and where it is kept. Times are milliseconds since 1970.
struct Origin {
  enum class Kind : uint8_t { kPresent, kHistory, kVersions, kSnapshot, kBackup };

  Kind kind = Kind::kPresent;
  int64_t time_ms = 0;  // the store had this state then
  int64_t number = 0;   // of a revision or a snapshot
  std::string snapshot{};
  // With kVersions, this backup has the objects that have no version of that time. 0: none.
  uint64_t backup = 0;
  uint64_t backup_run = 0;
  int64_t backup_ms = 0;
};
void Fields(auto& io, Is<Origin> auto& v) {
  io(v.kind, v.time_ms, v.number, v.snapshot, v.backup, v.backup_run, v.backup_ms);
}

// A key, node, object, file or database. All but files may have both bytes and children.
struct Item {
  std::string name{};  // within its folder
  bool has_bytes = false;
  bool is_folder = false;
  uint64_t size = 0;
  int64_t changed_ns = 0;  // 0: not known
  uint64_t stamp = 0;      // differs if the bytes do; 0 for a mere folder
  // These are only for files.
  uint32_t mode = 0;  // as st_mode
  uint32_t uid = 0;
  uint32_t gid = 0;
  std::string target{};  // of a symbolic link
  std::map<std::string, std::string> xattrs{};
};
void Fields(auto& io, Is<Item> auto& v) {
  io(v.name, v.has_bytes, v.is_folder, v.size, v.changed_ns, v.stamp, v.mode, v.uid, v.gid,
     v.target, v.xattrs);
}

struct ItemVersion {
  Origin origin{};
  Item item{};
};
void Fields(auto& io, Is<ItemVersion> auto& v) { io(v.origin, v.item); }

// The children of a folder, in the order of their names. A page may be empty although more follows.
struct ItemPage {
  std::vector<Item> items{};
  std::optional<std::string> next{};
};
void Fields(auto& io, Is<ItemPage> auto& v) { io(v.items, v.next); }

// The next bytes of an item.
struct ItemBytes {
  uint64_t stamp = 0;
  uint64_t zeros = 0;  // come before `bytes`
  std::string bytes{};
};
void Fields(auto& io, Is<ItemBytes> auto& v) { io(v.stamp, v.zeros, v.bytes); }

// For the modes of files. The member takes the client's word, as it does from a mount.
struct UnixUser {
  uint32_t uid = 0;
  uint32_t gid = 0;
  std::vector<uint32_t> groups{};
};
void Fields(auto& io, Is<UnixUser> auto& v) { io(v.uid, v.gid, v.groups); }

struct PastQuery {
  enum class Verb : uint8_t { kFind, kVersions, kList, kRead };

  Verb verb = Verb::kFind;
  std::string name{};  // see name.h
  int64_t at_ms = 0;   // for kFind and kVersions; 0: now
  Origin origin{};     // for kList and kRead, as one of those has given it
  std::string from{};  // ItemPage::next
  uint64_t offset = 0;
  UnixUser user{};
};
void Fields(auto& io, Is<PastQuery> auto& v) {
  io(v.verb, v.name, v.at_ms, v.origin, v.from, v.offset, v.user);
  io.SkipRest();
}

struct PastReply {
  std::vector<ItemVersion> versions{};  // the newest first; kFind gives one
  int64_t next_ms = 0;                  // not 0: ask for further versions with this time
  std::string warning{};
  ItemPage page{};
  ItemBytes read{};
};
void Fields(auto& io, Is<PastReply> auto& v) {
  io(v.versions, v.next_ms, v.warning, v.page, v.read);
  io.SkipRest();
}

inline audit::Details DescribePastQuery(const PastQuery& query, const PastReply*) {
  const int64_t at_ms = query.at_ms != 0 ? query.at_ms : query.origin.time_ms;
  return {false, JsonObject().Text("name", query.name).Number("at_ms", at_ms).End()};
}

inline constexpr frontend::Call<PastQuery, PastReply> kReadPastCall{
    "/cairnpb.Past/Read", frontend::kOwnerOrRoot, DescribePastQuery};

}  // namespace cairn::past
