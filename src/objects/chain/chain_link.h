// ChainLink: a disk of a chain and all that follow it, as their predecessor sees them. That is the
// writer, or the connection of the disk before. Never destroy a link inside one of its events.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/status.h"
#include "src/objects/chain/port.h"
#include "src/objects/extent.h"

namespace cairn::objects {

class ServedDisk;
class ServedDisks;

// The `call` of an Append whose successor follows at once.
inline constexpr uint32_t kMoreFollows = 1;

// The disk that a chain waits for.
struct Holdup {
  DiskId disk;
  uint32_t ticks = 0;  // in which it has done nothing at all, for any chain
};

class ChainLink {
 public:
  class Events {
   public:
    // All these disks have synced the blocks before `end`.
    virtual void OnDurable(uint32_t end) = 0;
    // The last event. The link is closed.
    virtual void OnBroken(DiskId disk, const Status& why) = 0;

   protected:
    ~Events() = default;
  };

  virtual ~ChainLink() = default;

  // At the end, which must stay inside the extent. With `more`, the disks wait a moment for the next
  // append, so that both share one write and one sync.
  virtual void Append(SharedBytes blocks, bool more) = 0;
  // Call it once a tick while an append is not durable. It may cause OnBroken.
  virtual Holdup Tick() = 0;
  // No event follows.
  virtual void Close() = 0;
};

// For the writer. `local` may be null. Null: its own disk has refused, and `events` has heard so.
std::unique_ptr<ChainLink> OpenChain(Port& port, ServedDisks* local, ExtentId extent,
                                     std::vector<Place> places, ChainLink::Events& events);
// `disk` is the first of `places`. An error is that disk's.
Result<std::unique_ptr<ChainLink>> BeginChain(Port& port, ServedDisk& disk, ExtentId extent,
                                              std::span<const Place> places,
                                              ChainLink::Events& events);

}  // namespace cairn::objects
