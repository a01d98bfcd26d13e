// GroupObserver: how a front end learns of the groups of its loop. Groups open and close at any
// time, the first one too: for a snapshot, after damage, or when a store is made, moved or removed.
#pragma once

#include <cstdint>

#include "src/base/status.h"
#include "src/base/types.h"

namespace cairn::member {

class StoreCopy;

class GroupObserver {
 public:
  // Build what serves this group now, on group.env(). Its state may be damaged: see damage().
  virtual void OnOpened(StoreCopy& group) = 0;
  // Destroy all that refers to the group, and end the calls that are still open. The replica
  // stopped in an earlier turn, and has answered all that it had taken by then. No task or timer of
  // group.env() runs any more. Not called when the Host is destroyed.
  virtual void OnClosing(StoreCopy& group) = 0;
  // HostView::stores() or store_defaults() has changed, or whether a copy on any loop serves.
  virtual void OnStoresChanged() {}
  // HostView::cluster() or users() may have changed.
  virtual void OnClusterChanged() {}
  // A move takes this copy away, and it no longer serves(). It stays in its group and works for as
  // long as this returns true, up to 30 election timeouts. Asked once in a heartbeat interval.
  virtual bool HasOpenCalls(StoreCopy& /*group*/) { return false; }

 protected:
  ~GroupObserver() = default;
};

// What this process has of a group.
struct CopyStatus {
  enum class Stage : uint8_t { kNone, kOpening, kOpen, kFailed };
  Stage stage = Stage::kNone;
  Status failure = {};  // kFailed: why it could not be opened; it is tried again
  // These are for kOpen.
  bool closing = false;  // its replica has ended, and it will close in a moment
  bool serves = false;
  NodeId leader = kNobody;
};

}  // namespace cairn::member
