// LateTxn: the unfinished answer to a transaction that has written. If it reads ranges of many
// keys, TxnAnswer reads them in slices after the entry is applied. So they delay neither later
// entries nor other clients' reads. Everything else is answered while the entry is applied.
//
// The previous versions of a deleted range are read in the same way. A DeleteRange that shows them
// is answered as a transaction with this operation alone.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "src/base/wire.h"
#include "src/services/etcd/state/answer.h"
#include "src/services/etcd/state/requests.h"
#include "src/services/etcd/state/txn/txn.h"
#include "src/store/command/command.h"

namespace cairn::etcd {

// A write that was applied earlier.
struct Past {
  int64_t before = 0;  // the revision of the state that it found
  int64_t after = 0;   // and that it left: the next one, or the same if it changed nothing
  TxnPath path;        // of a transaction
  // The number of keys that each of its deletions removed. A transaction over shards leaves it empty.
  std::vector<int64_t> deleted = {};
};
// The readers leave errors to WireReader::ok().
void Write(WireWriter& to, const TxnPath& path);
TxnPath ReadPath(WireReader& from);
void Write(WireWriter& to, const Past& past);
Past ReadPast(WireReader& from);

struct LateTxn {
  // The response to one operation, which is not itself a transaction.
  struct Response {
    std::string bytes;
    bool late = false;    // keys must still be read: a range, or what a deletion shows
    int64_t changes = 0;  // late: how many changes the transaction had made before it
  };

  HeaderBase header;                         // of the answer
  command::Kind kind = command::Kind::kTxn;  // or kDeleteRange
  std::string request;                       // the bytes of the request
  TxnPath path;                              // of a transaction
  int64_t revision_before = 0;               // the store's revision
  int64_t changes = 0;                       // made by the transaction, all in the next revision
  std::vector<Response> responses;           // in the order of execution
  // Set for a repeated request, whose responses TxnAnswer reads from the history. It has `path`
  // and `revision_before` too.
  std::optional<Past> past;
};

// Makes late->responses and late->changes from late->past. `txn` is the request, or has the
// DeleteRange as its only operation. Reason::kCompacted: a version to be shown is gone.
Status RecallResponses(mvcc::Store& store, const TxnRequest& txn, LateTxn* late);

// Whether a transaction that writes must be answered in this way. That is the case if a branch
// taken reads a range of many keys. It is also the case if it returns so many values that a single
// string would have to grow again and again.
bool IsAnsweredLate(const TxnRequest& txn, const TxnPath& path);
// Whether a deletion must be answered in this way, because it may show many keys.
bool IsAnsweredLate(const DeleteRangeRequest& erase);

}  // namespace cairn::etcd
