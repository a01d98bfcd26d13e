// Each kind of list picks fields from its records. The arguments outlive the listing.
#pragma once

#include <cstdint>
#include <memory>

#include "proto/cairn/objects.pb.h"
#include "src/base/status.h"
#include "src/objects/catalog/listing.h"
#include "src/store/mvcc/store.h"

namespace cairn::auth {
class Directory;
}

namespace cairn::objects {

// Null: the list is empty.
using BegunList = Result<std::unique_ptr<Listing>>;

BegunList ListAccessKeys(mvcc::Store& store, catalogpb::ReadReply* reply);
// Those that `key` may see; all for the operator, whose key is empty.
BegunList ListBuckets(mvcc::Store& store, catalogpb::Caller caller, catalogpb::AccessKey key,
                      const auth::Directory* directory, catalogpb::ReadReply* reply);
BegunList ListObjects(mvcc::Store& store, uint64_t bucket, const catalogpb::List& list,
                      catalogpb::ReadReply* reply);
// The reply has two pages, one of objects and one of older versions. JoinVersions makes them one.
// `after_id`, unless it is 0, adds those versions of the key list.after whose ids are lower.
BegunList ListVersions(mvcc::Store& store, uint64_t bucket, const catalogpb::List& list,
                       uint64_t after_id, catalogpb::ReadReply* reply);
// Sorts by key, newest first, and cuts the page.
void JoinVersions(uint32_t limit, catalogpb::ReadReply* reply);
BegunList ListUploads(mvcc::Store& store, uint64_t bucket, const catalogpb::List& list,
                      catalogpb::ReadReply* reply);
BegunList ListParts(mvcc::Store& store, uint64_t bucket, const catalogpb::ListParts& list,
                    catalogpb::ReadReply* reply);

}  // namespace cairn::objects
