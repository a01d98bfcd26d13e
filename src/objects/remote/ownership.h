// What the ledger says about a token: its secret, and what is its own. Use these on the store's loop.
// PermissionDenied: the thing is not the peer's own.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/objects/chain/authority.h"
#include "src/objects/ledger/tokens.h"

namespace cairn::objects {

// Null unless it is newer than the version `known`.
std::shared_ptr<const Roster> ReadRoster(const mvcc::Store& store, ClusterId cluster,
                                         uint64_t known);
// With kMemberId, that of the members.
PortKey KeyOfToken(const mvcc::Store& store, ClusterId cluster, uint64_t id);

Status NotOwn();
// Aborted: its session has ended.
Status CheckOwnCommand(mvcc::Store& store, const Peer& peer, const pb::LedgerCommand& command);

// Finds a permit for an extent, in short steps.
class PermitSearch {
 public:
  // `lists` has the input of a worker's tasks.
  PermitSearch(Peer peer, PermitRequest request, std::vector<uint64_t> lists)
      : peer_(std::move(peer)), request_(request), lists_(std::move(lists)) {}

  // The encoded Permit. Empty: it needs another step.
  Result<std::string> Step(mvcc::Store& store);

 private:
  Status ScanReferences(mvcc::Store& store);

  const Peer peer_;
  const PermitRequest request_;
  std::vector<uint64_t> lists_;  // that are left
  std::string from_;             // the next reference of the last of them; empty: its first
  std::vector<DataRange> input_;
};

}  // namespace cairn::objects
