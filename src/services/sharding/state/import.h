// How a new shard gets its keys, with their history, before its first item opens it.
//
// That item brings its bounds, the users, the alarms and the compacted revision. The shard learns
// its leases from the versions. So only versions and request ids are imported. The sender leaves out
// foreign keys. Any copy may propose these commands. Refusal::kMoved: the shard is open.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/fields.h"
#include "src/store/mvcc/store.h"

namespace cairn::sharding {

// Appends to Import::versions. Of `revision`, only `main` is kept.
void AppendVersion(const mvcc::Change& change, std::string* to);
// The views refer to the reader's bytes. Errors are left to WireReader::ok().
mvcc::Change ReadVersion(WireReader& from);

// A piece that does not continue the import does nothing. Either way the reply is Imported. So
// `Import{}` asks how far the shard is.
struct Import {
  // The import has the versions that were alive at this revision, and all changes from it on. The
  // first piece sets it, and all others must agree.
  int64_t base = 0;
  int64_t after = 0;  // the `through` of the last piece that had one; at first 1
  // The shard has all versions up to this revision now, which is not below `after`. 0: the last
  // revision does not fit into the piece. The shard then only keeps the piece, until one with a
  // `through` follows.
  int64_t through = 0;
  uint64_t kept = 0;  // such pieces right before this one; 0 drops any that the shard has
  std::string_view versions = {};  // in revision order, above `after`
};
void Fields(auto& io, Is<Import> auto& v) {
  io(v.base, v.after, v.through, v.kept, codec::Rest(v.versions));
}
std::string ImportCommand(const Import& piece);

struct Imported {
  int64_t base = 0;     // 0 before the first piece
  int64_t through = 1;  // the next Import::after
  uint64_t kept = 0;    // the next Import::kept
};
void Fields(auto& io, Is<Imported> auto& v) { io(v.base, v.through, v.kept); }

// `records` come from etcd::RequestRecords::Export. Importing a record again does nothing.
std::string ImportRequestsCommand(std::string_view records);

}  // namespace cairn::sharding
