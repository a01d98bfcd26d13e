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
#include <string>
#include <utility>
#include <vector>

#include "src/base/status.h"
#include "src/objects/chain/port.h"
#include "src/objects/stripe.h"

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

// New files of an extent: whole copies, fragments of a new stripe, or one of a stripe that exists.
struct MakeOrder {
  ExtentId extent;
  std::vector<Place> to;  // the node of the first does the work
  // Each block comes from whichever has a good one, so name damaged files too, last. One of them may
  // be on a disk of `to`.
  std::vector<Place> from;
  std::vector<BlockRange> live;  // in order, without overlap
  PullManner manner = {};
  // The fragments are computed from the live blocks. Otherwise `from` has only files of their stripe.
  bool encodes = false;
  std::string cover = {};  // of the fragments, if their stripe is packed
  uint64_t ticket = 0;     // the client sets it; see Puller::Expect
};

// Outside packed stripes, the sources say whether a fragment must be encoded.
inline MakeOrder OrderOfOneFile(ExtentId extent, const Place& to, std::vector<Place> from,
                                std::vector<BlockRange> live, PullManner manner) {
  bool encodes = IsFragment(to.generation);
  for (const Place& place : from) encodes = encodes && !IsFragment(place.generation);
  return {extent, {to}, std::move(from), std::move(live), manner, encodes};
}

struct MakeOutcome {
  Status status = {};
  DiskId disk = {};  // that could not write, if that was the error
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
  // Ok: all files are durable. DataLoss: all sources answer, and none has some block.
  // ResourceExhausted: a disk is full. After an error, repeat the order or delete the files. A file that exists stays as it is.
  //
  // It takes as long as it needs. The first disk queues its orders, the urgent ones first.
  virtual void Make(MakeOrder order, absl::AnyInvocable<void(MakeOutcome)> done) = 0;
  // For one file outside packed stripes.
  void Pull(ExtentId extent, const Place& to, std::vector<Place> from, std::vector<BlockRange> live,
            PullManner manner, Confirm done) {
    Make(OrderOfOneFile(extent, to, std::move(from), std::move(live), manner),
         [then = std::move(done)](const MakeOutcome& made) mutable { then(made.status); });
  }
  // Reads the blocks `live` (in order, without overlap) past the page cache, and gives those that
  // are wrong, unreadable or absent. A disk verifies one copy at a time, and queues the others.
  // A fragment's blocks count within its file. It also gives its fillers, with kExtentBlocks added.
  virtual void Verify(ExtentId extent, const Place& place, std::vector<BlockRange> live,
                      Answer<std::vector<BlockRange>> done) = 0;
};

// `port` is that of the caller's loop.
std::unique_ptr<NodeClient> NewNodeClient(Port& port);

}  // namespace cairn::objects
