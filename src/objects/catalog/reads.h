// The reads of the catalog. Use them on the store's loop, after a ReadIndex. An error means that
// the store cannot be read.
#pragma once

#include <memory>
#include <string>

#include "proto/cairn/objects.pb.h"
#include "src/base/status.h"
#include "src/objects/catalog/listing.h"
#include "src/store/mvcc/store.h"

namespace cairn::auth {
class Directory;
}

namespace cairn::objects {

// What remains of a read. If neither is set, its reply is complete.
struct Unfinished {
  std::unique_ptr<Listing> listing;  // the read and its reply must outlive it
  std::string cold_key;              // begin again once Store::Fetch has brought this record
};

bool IsList(const catalogpb::Read& read);

// Judges `read` and begins its answer. If it `waits` for the disk, no key is cold. `now` is for
// temporary keys.
Result<Unfinished> BeginRead(mvcc::Store& store, const catalogpb::Read& read, bool waits,
                             catalogpb::ReadReply* reply,
                             const auth::Directory* directory = nullptr, int64_t now = 0);

// The same in one call, for commands of the operator and for tests.
Result<catalogpb::ReadReply> ReadAtOnce(mvcc::Store& store, const catalogpb::Read& read);

}  // namespace cairn::objects
