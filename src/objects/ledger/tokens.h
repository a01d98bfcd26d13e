// The ledger's record of the tokens of data nodes, workers and gateways (docs/operating/tokens.md).
#pragma once

#include <cstdint>
#include <string>

#include "src/base/fields.h"
#include "src/objects/ledger/records.h"
#include "src/store/command/query_kind.h"

namespace cairn::objects {

pb::Tokens ReadTokens(const mvcc::Store& store);
Status ChangeTokens(const mvcc::Store& store, LedgerTxn& txn, const pb::TokenChange& change,
                    pb::LedgerReply* reply);
// Ok if that token has opened the session. Aborted: it has ended. PermissionDenied: it is another's.
Status CheckSessionOwner(mvcc::Store& store, uint64_t session, uint64_t token);

// A member asks the service that gives out tasks what is a worker's own. PermissionDenied: it is not.
inline constexpr command::QueryKind kWorkerQuery{105};

struct WorkerQuery {
  enum About : uint8_t {
    kQuery,      // `body` is the worker's query, which is also answered
    kCommand,    // `body` is its command
    kInputs,     // the answer has the ids of the lists that it may read
    kMapOutput,  // `body` has a job and a reducer
  };

  About about = kQuery;
  uint64_t token = 0;
  std::string name;
  std::string body;
};

void Fields(auto& io, Is<WorkerQuery> auto& v) { io(v.about, v.token, v.name, v.body); }

}  // namespace cairn::objects
