// What an access key can really do, in words. src/objects/catalog/rights.cc has the rules.
#pragma once

#include "proto/cairn/objects.pb.h"
#include "src/services/s3/wiring/key_calls.h"

namespace cairn::auth {
class Directory;
}

namespace cairn::s3 {

// By the key's own limits alone.
KeyRow RowOfKey(const catalogpb::AccessKey& key);
// `users` is the copy in the store `files`. Null: the cluster is not closed.
KeyRow RowOfKey(const catalogpb::AccessKey& key, const auth::Directory* users);

}  // namespace cairn::s3
