// BytesHold: keeps the cluster from freeing the bytes that a running backup's stores name. The hold
// begins first, and the blocks are listed last. So they include all that the stores name.
#pragma once

#include <cstdint>
#include <optional>

#include "src/operations/backups/repository/place.h"
#include "src/operations/backups/transfer/cluster.h"

namespace cairn::backup {

class BytesHold {
 public:
  // `id` is random. `object` is as in blockspb::HoldRequest.
  BytesHold(Cluster& cluster, uint64_t id, const std::optional<Place::Object>& object = {});
  BytesHold(const BytesHold&) = delete;
  BytesHold& operator=(const BytesHold&) = delete;
  // Ends the hold. If that fails, it expires.
  ~BytesHold();

  Result<blockspb::HoldReply> Begin();
  // Ok proves that the hold has lasted so far.
  Status Renew();
  Status RenewIfDue();

  bool holds() const { return request_.renews(); }
  // As of the last renewal. For a listing, take it just before the store `files` is saved.
  const blockspb::OldTrash& old_trash() const { return old_trash_; }

 private:
  Result<blockspb::HoldReply> Ask();

  Cluster& cluster_;
  blockspb::HoldRequest request_;
  env::Time renewed_;
  blockspb::OldTrash old_trash_;
};

}  // namespace cairn::backup
