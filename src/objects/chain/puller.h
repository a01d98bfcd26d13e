// Puller: makes new copies on one disk, one at a time, from the other copies of their extents.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "src/library/node/timer.h"
#include "src/objects/chain/budget.h"
#include "src/objects/chain/fetcher.h"
#include "src/objects/chain/filler.h"
#include "src/objects/chain/served_disk.h"

namespace cairn::objects {

class Puller {
 public:
  Puller(Port& port, ServedDisk& disk, Fetcher& fetcher)
      : port_(port), disk_(disk), fetcher_(fetcher), hung_(port.executor) {}

  // See NodeClient::Pull. A repeated order takes over from the earlier one, and the work goes on.
  // `done` may run inside a call of this class, and must not call it.
  void Pull(CopyId copy, std::vector<Place> from, std::vector<BlockRange> live, PullManner manner,
            Disk::OnStatus done);
  // It goes ahead of a pull into the same copy, whose sources lack blocks.
  void Fill(const FillCall& call, Filler::Answer done);
  void Abort(CopyId copy);

 private:
  struct Order {
    CopyId copy;
    std::shared_ptr<const Chain> sources;
    std::vector<BlockRange> live;
    std::deque<BlockRange> missing;  // not yet asked for
    PullManner manner;
    Disk::OnStatus done;
  };
  struct Step {
    BlockRange blocks;
    std::shared_ptr<Fetcher::Fetch> fetch = nullptr;
    std::optional<Result<SharedBytes>> bytes = std::nullopt;
  };
  // The state of the first order.
  struct Run {
    std::unique_ptr<CopyWriter> writer;
    uint32_t step_blocks = 0;
    Budget::Loan memory;
    std::deque<Step> fetching;
    std::deque<uint32_t> unwritten;  // the ends of the appends
    bool publishing = false;
  };

  void Cancel(CopyId copy, const Status& why);
  // An urgent order also hurries those that it waits for.
  bool IsUrgent() const;
  void Begin();
  void Advance();
  void AppendFetched();
  void Narrow();
  void OnWritten(const Result<uint32_t>& end);
  void Watch();
  void End(const Status& outcome);

  Port& port_;
  ServedDisk& disk_;
  Fetcher& fetcher_;
  std::deque<Order> orders_;
  // A former leader's order may come after its successor's Delete, and would leave a stray file.
  std::deque<CopyId> deleted_;
  Filler filler_{port_.executor, disk_};
  Run run_;
  node::Timer hung_;
};

}  // namespace cairn::objects
