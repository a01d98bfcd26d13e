// The requests that read the tree or change watches. They are answered from what is applied here;
// the caller has made sure that this is recent enough.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "src/services/zookeeper/api/child_lists.h"
#include "src/services/zookeeper/api/watch_table.h"
#include "src/services/zookeeper/machine/machine.h"
#include "src/services/zookeeper/tree/reader.h"

namespace cairn::zookeeper {

// Who reads, and from where. All of it outlives the read.
struct ReadContext {
  const Machine& machine;
  Reader& reader;
  ChildLists& children;
  WatchTable::Set& watches;
  const Caller& caller;
  int64_t session;

  bool Allows(std::string_view acl, int32_t permissions = kMayRead) const;
};

struct ReadAnswer {
  Error error = Error::kOk;
  std::string body;
  std::string events;  // frames that go before the reply
  Status failure;      // of the store; there is no answer then
};

// The rest of a read that may be long. It shows the tree as it was when the read began.
class LongRead {
 public:
  virtual ~LongRead() = default;
  // Does a slice of the work. False: the answer is complete.
  virtual bool Step(ReadAnswer& answer) = 0;
  virtual size_t bytes() const { return 0; }  // of its copy of the request
};

struct ReadTerms {
  bool may_wait = false;             // for the disk
  size_t max_data_bytes = SIZE_MAX;  // also for the names of children, by an estimate
};

struct ReadProgress {
  // Nothing was done. Fetch Reader::key(), and try again.
  bool on_disk = false;
  // Nothing was done, because of ReadTerms::max_data_bytes.
  bool too_large = false;
  std::unique_ptr<LongRead> rest{};
  size_t expected_bytes = 0;  // of the reply that `rest` makes
};

bool IsRead(Op op);
// `answer` must be empty.
ReadProgress BeginRead(const ReadContext& context, const Request& request, ReadTerms terms,
                       ReadAnswer& answer);

}  // namespace cairn::zookeeper
