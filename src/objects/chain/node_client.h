// NodeClient: gives the manager's orders to data nodes, over their data ports. Each order may
// arrive late or twice. No callback runs inside the call that takes it, nor after the client is
// destroyed.
//
// Every call ends. Unavailable: the node is away or silent for 5 s, it lacks the disk, or the disk
// has hung for a minute. The order may still take effect then. Unauthenticated: the node has another
// key.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "src/base/status.h"
#include "src/objects/chain/port.h"
#include "src/objects/extent.h"

namespace cairn::objects {

struct DiskReport {
  DiskId disk;
  uint64_t total_bytes = 0;  // of the file system
  uint64_t free_bytes = 0;   // what appends may still take; the reserve is not in it
  bool stalled = false;      // it has work, and has finished none for seconds
  // A sync of these has failed. They are listed until they are deleted.
  std::vector<CopyId> damaged;
  uint64_t errors = 0;  // see Disk::errors
};

struct NodeReport {
  std::vector<DiskReport> disks;  // those that the node serves; a missing one is left out
};

struct PullManner {
  bool partial = false;  // it leaves holes instead of failing with DataLoss
  bool urgent = false;   // it does not yield to clients
};

class NodeClient {
 public:
  template <class T>
  using Answer = absl::AnyInvocable<void(Result<T>)>;
  using Confirm = absl::AnyInvocable<void(Status)>;

  static constexpr size_t kListPage = 32768;

  virtual ~NodeClient() = default;

  // It waits for no disk.
  virtual void Report(const env::Address& node, Answer<NodeReport> done) = 0;
  // The first kListPage copies above `after`, in order. A shorter list is the last. Begin with {}.
  virtual void List(const env::Address& node, DiskId disk, CopyId after,
                    Answer<std::vector<CopyId>> done) = 0;
  // Frees the blocks `dead`, which are in order and do not overlap. Ok if there is no such copy.
  virtual void Punch(ExtentId extent, const Place& place, std::vector<BlockRange> dead,
                     Confirm done) = 0;
  // Deletes the copy of exactly this generation, and ends a pull into it. Ok if there is none.
  virtual void Delete(ExtentId extent, const Place& place, Confirm done) = 0;
  // Makes the new copy `to`, with the blocks `live` (in order, without overlap). Each block comes
  // from whichever of `from` has a good one, so name damaged copies too, last. One of them may be on
  // the same disk. Ok: the copy is durable. DataLoss: all sources answer, and none has some block.
  // ResourceExhausted: the disk is full. After an error, repeat the order or delete the copy.
  //
  // A copy that exists stays as it is. If `to` is a fragment, `from` has either whole copies or
  // fragments of its stripe.
  //
  // It takes as long as it needs. A disk runs one pull at a time, and queues the others.
  virtual void Pull(ExtentId extent, const Place& to, std::vector<Place> from,
                    std::vector<BlockRange> live, PullManner manner, Confirm done) = 0;
  // Reads the blocks `live` (in order, without overlap) past the page cache, and gives those that
  // are wrong, unreadable or absent. A disk verifies one copy at a time, and queues the others.
  // A fragment's blocks count within its file. It also gives its fillers, with kExtentBlocks added.
  virtual void Verify(ExtentId extent, const Place& place, std::vector<BlockRange> live,
                      Answer<std::vector<BlockRange>> done) = 0;
};

// `port` is that of the caller's loop.
std::unique_ptr<NodeClient> NewNodeClient(Port& port);

}  // namespace cairn::objects
