// Each kind of list picks fields from its records. The arguments outlive the listing.
#pragma once

#include <cstdint>
#include <memory>

#include "proto/cairn/objects.pb.h"
#include "src/base/status.h"
#include "src/objects/catalog/listing.h"
#include "src/store/mvcc/store.h"

namespace cairn::objects {

// Null: the list is empty.
using BegunList = Result<std::unique_ptr<Listing>>;

BegunList ListAccessKeys(mvcc::Store& store, catalogpb::ReadReply* reply);
// Those that `key` may see; all for the operator, whose key is empty.
BegunList ListBuckets(mvcc::Store& store, catalogpb::AccessKey key, catalogpb::ReadReply* reply);
BegunList ListObjects(mvcc::Store& store, uint64_t bucket, const catalogpb::List& list,
                      catalogpb::ReadReply* reply);
BegunList ListUploads(mvcc::Store& store, uint64_t bucket, const catalogpb::List& list,
                      catalogpb::ReadReply* reply);
BegunList ListParts(mvcc::Store& store, uint64_t bucket, const catalogpb::ListParts& list,
                    catalogpb::ReadReply* reply);

}  // namespace cairn::objects
