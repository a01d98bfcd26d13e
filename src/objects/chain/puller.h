// Puller: the orders for new files that one disk has got. One at a time writes, so that a hard disk
// need not seek between them. The next one meanwhile fetches its first steps.
#pragma once

#include <absl/functional/any_invocable.h>
#include <absl/functional/function_ref.h>

#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "src/objects/chain/caller.h"
#include "src/objects/chain/filler.h"
#include "src/objects/chain/maker.h"
#include "src/objects/chain/served_disk.h"

namespace cairn::objects {

class Puller;

// What the pullers of one loop share. It outlives them.
struct PullParts : MakerParts {
  using MakerParts::MakerParts;

  Caller caller{port};
  std::map<DiskId, Puller*> pullers;
};

// No `done` may call this class. Each may run inside one of its calls.
class Puller {
 public:
  using OnMade = absl::AnyInvocable<void(MakeOutcome)>;

  Puller(PullParts& parts, ServedDisk& disk);
  ~Puller();

  // See NodeClient::Make. A repeated order takes over from the earlier one, and the work goes on.
  void Make(MakeOrder order, OnMade done);
  // The order of the frames Pull and Rebuild.
  void Pull(CopyId copy, std::vector<Place> from, std::vector<BlockRange> live, PullManner manner,
            Disk::OnStatus done);
  // Another node will push this file, and show the ticket. It needs no other right for that.
  void Expect(CopyId copy, uint64_t ticket);
  void Push(const FillCall& call, Filler::Answer done);
  // It goes ahead of a pull into the same copy, whose sources lack blocks.
  void Fill(const FillCall& call, Filler::Answer done);
  void Abort(CopyId copy);

 private:
  struct Order {
    std::unique_ptr<Maker> maker;
    OnMade done;
  };

  bool WasDeleted(CopyId copy) const;
  void Cancel(absl::FunctionRef<bool(const MakeOrder&)> is_meant, const Status& why);
  void Advance();
  void Start(Maker& maker);

  PullParts& parts_;
  ServedDisk& disk_;
  env::TurnTask advance_;
  std::list<Order> orders_;
  // A former leader's order may come after its successor's Delete, and would leave a stray file.
  std::deque<CopyId> deleted_;
  std::deque<std::pair<CopyId, uint64_t>> expected_;  // the newest first
  Filler filler_{parts_.port.executor, disk_};
};

}  // namespace cairn::objects
