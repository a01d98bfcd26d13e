#include "src/services/backup/transfer/refill.h"

#include <algorithm>
#include <deque>
#include <future>
#include <utility>

#include "src/cluster/monitor/words.h"
#include "src/services/backup/repository/windows.h"
#include "src/services/backup/transfer/store_fetcher.h"

namespace cairn::backup {
namespace {

constexpr size_t kRefillingThreads = 4;
// A new cluster needs some seconds to see which disks are gone. Another refill may be in the way.
constexpr env::Duration kRefillPatience = env::seconds(60);
constexpr env::Duration kBetweenRefillAttempts = env::milliseconds(500);

Result<blockspb::ListReply> ListLacking(Cluster& cluster, uint64_t from) {
  blockspb::ListRequest request;
  request.set_from(from);
  request.set_lacking(true);
  const env::Time until = cluster.Now() + kRefillPatience;
  for (bool told = false;; cluster.Pause(kBetweenRefillAttempts)) {
    auto page = cluster.Ask<blockspb::ListReply>("/cairnpb.Blocks/List", request);
    if (page.status().code() != StatusCode::kUnavailable || cluster.Now() > until) return page;
    if (!std::exchange(told, true)) cluster.Report("waiting: " + page.status().message());
  }
}

class Refilling {
 public:
  Refilling(Cluster& cluster, const Repository& repository, uint64_t bytes_a_second)
      : cluster_(cluster), repository_(repository), meter_(cluster, bytes_a_second) {}

  Result<uint64_t> Run() {
    if (Status s = FindTrees(); !s.ok()) return s;
    for (env::Time until = cluster_.Now() + kRefillPatience;;
         cluster_.Pause(kBetweenRefillAttempts)) {
      pass_ = {};
      if (Status s = Pass(); !s.ok()) return s;
      // Only a pass that fills nothing proves that all is back.
      if (pass_.interrupted.ok() && pass_.filled == 0) break;
      if (pass_.filled > 0 || pass_.first_interrupted != stuck_at_)
        until = cluster_.Now() + kRefillPatience;
      stuck_at_ = pass_.first_interrupted;
      if (cluster_.Now() > until) return pass_.interrupted;
    }
    if (pass_.lost.ok()) return meter_.bytes();
    return Status(StatusCode::kDataLoss,
                  "some bytes have not come back, but all others have: " + pass_.lost.message() +
                      ". `cairn objects drop-lost --dry-run` names what lacks them");
  }

 private:
  Status FindTrees() {
    const Result<Contents> contents = repository_.List();
    if (!contents.ok()) return contents.status();
    const Result<std::vector<Manifest>> all = repository_.ReadFinished(*contents);
    if (!all.ok()) return all.status();
    for (const Manifest& each : *all) {
      if (trees_.empty() || trees_.back().root.blob != each.windows.root.blob)
        trees_.push_back(each.windows);
    }
    if (!trees_.empty()) return OkStatus();
    return repository_.Explain({StatusCode::kNotFound, "it has no backup that can be read"});
  }

  Status Pass() {
    uint64_t from = 0;
    do {
      const Result<blockspb::ListReply> page = ListLacking(cluster_, from);
      if (!page.ok()) return page.status();
      total_bytes_ = page->named_bytes();
      for (const blockspb::Blocks& extent : page->extents()) {
        if (Status s = open_.size() < kRefillingThreads ? OkStatus() : EndFirst(); !s.ok())
          return s;
        open_.emplace_back(extent.extent(),
                           std::async(std::launch::async, &Refilling::Fill, this, extent));
      }
      from = page->next();
    } while (from != 0);
    while (!open_.empty()) {
      if (Status s = EndFirst(); !s.ok()) return s;
    }
    return OkStatus();
  }

  Status EndFirst() {
    do {
      if (!meter_.IsTimeToReport()) continue;
      cluster_.Report("objects and files: " + monitor::Size(meter_.bytes()) + " of at most " +
                      monitor::Size(std::max(meter_.bytes(), total_bytes_)));
    } while (open_.front().second.wait_for(env::seconds(1)) == std::future_status::timeout);
    const uint64_t extent = open_.front().first;
    const Status filled = open_.front().second.get();
    open_.pop_front();
    if (filled.ok()) ++pass_.filled;
    if (filled.code() == StatusCode::kDataLoss) pass_.lost = filled;
    if (filled.code() == StatusCode::kAborted && std::exchange(pass_.interrupted, filled).ok())
      pass_.first_interrupted = extent;
    return Cluster::IsFinal(filled) ? OkStatus() : filled;
  }

  Status Fill(const blockspb::Blocks& wanted) {
    const objects::ExtentId extent{wanted.extent(), wanted.random()};
    BlockReader reader(repository_, trees_);
    blockspb::RefillRequest request;
    request.set_filling(RandomNumber());
    *request.mutable_blocks() = NoBlocksOf(extent);
    Status lack = repository_.Explain({StatusCode::kDataLoss, "no backup has them"});
    for (const uint32_t block : NumbersOf(wanted)) {
      const Result<std::string_view> data = reader.Read(extent, block);
      if (!data.ok()) lack = data.status();
      if (lack.code() != StatusCode::kDataLoss) return lack;
      if (!data.ok() || data->empty()) continue;
      const bool full = request.data().size() == size_t{kCallBlocks} * objects::kBlockDataBytes;
      if (Status s = full ? Send(&request) : OkStatus(); !s.ok()) return s;
      AddBlock(block, request.mutable_blocks());
      request.mutable_data()->append(*data);
    }
    request.set_last(true);
    const Status sent = Send(&request);
    return sent.code() == StatusCode::kDataLoss ? lack : sent;
  }

  Status Send(blockspb::RefillRequest* request) {
    const Status sent =
        cluster_.Call("/cairnpb.Blocks/Refill", request->SerializeAsString()).status();
    if (sent.ok()) meter_.Pass(request->data().size());
    request->set_number(request->number() + 1);
    request->mutable_blocks()->clear_bounds();
    request->clear_data();
    return sent;
  }

  Cluster& cluster_;
  const Repository& repository_;
  Meter meter_;
  std::vector<Tree> trees_;  // the newest first
  uint64_t total_bytes_ = 0, stuck_at_ = 0;
  struct {
    uint64_t filled = 0, first_interrupted = 0;
    Status lost, interrupted;
  } pass_;
  // By extent. It is last, because it waits for the threads.
  std::deque<std::pair<uint64_t, std::future<Status>>> open_;
};

}  // namespace

Result<uint64_t> FirstLacking(Cluster& cluster) {
  for (uint64_t from = 0;;) {
    const Result<blockspb::ListReply> page = ListLacking(cluster, from);
    if (!page.ok()) return page.status();
    if (!page->extents().empty()) return page->extents(0).extent();
    if ((from = page->next()) == 0) return from;
  }
}

Result<uint64_t> Refill(Cluster& cluster, const Repository& repository, uint64_t bytes_a_second) {
  // If the cluster does not answer yet, the refill waits for it.
  const auto plan = StoreFetcher(cluster, /*held=*/true).Plan();
  if (plan.ok() && !HasBytes(*plan)) return uint64_t{0};
  return Refilling(cluster, repository, bytes_a_second).Run();
}

}  // namespace cairn::backup
