// The reads of the catalog. Use them on the store's loop, after a ReadIndex.
#pragma once

#include <memory>
#include <string>

#include "proto/cairn/objects.pb.h"
#include "src/base/status.h"
#include "src/store/mvcc/store.h"

namespace cairn::objects {

// A list, which is made in steps at one revision. Destroy it before the store.
class Listing {
 public:
  virtual ~Listing() = default;
  // Looks at a few hundred records at most. Returns true if there is more to do.
  virtual Result<bool> Step() = 0;
  // A record near those of the next step, for Store::Fetch. Empty: none is known.
  virtual const std::string& ahead() const = 0;
};

// Judges `read` and begins its answer. Returns null if `reply` is complete. Otherwise `read` and
// `reply` must outlive the listing. An error means that the store cannot be read.
Result<std::unique_ptr<Listing>> BeginRead(mvcc::Store& store, const catalogpb::Read& read,
                                           catalogpb::ReadReply* reply);

// The same in one call, for commands of the operator and for tests.
Result<catalogpb::ReadReply> ReadAtOnce(mvcc::Store& store, const catalogpb::Read& read);

}  // namespace cairn::objects
