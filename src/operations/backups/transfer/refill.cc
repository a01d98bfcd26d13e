#include "src/operations/backups/transfer/refill.h"

#include <algorithm>
#include <deque>
#include <future>
#include <memory>
#include <optional>
#include <utility>

#include "src/base/checksum.h"
#include "src/cluster/monitor/words.h"
#include "src/operations/backups/repository/windows.h"
#include "src/operations/backups/transfer/store_fetcher.h"

namespace cairn::backup {
namespace {

// The first call finds out whether another refill has the extent, so it is small.
constexpr uint32_t kFirstCallBlocks = 64;
// A new cluster needs some seconds to see which disks are gone. Another refill may be in the way.
constexpr env::Duration kRefillTimeout = env::seconds(60);
constexpr env::Duration kBetweenRefillAttempts = env::milliseconds(250);
constexpr env::Duration kBetweenLooksAtOldDisks = env::seconds(1);

Result<blockspb::ListReply> ListLacking(Cluster& cluster, uint64_t from,
                                        blockspb::ListRequest::OldDisks old_disks) {
  blockspb::ListRequest request;
  request.set_from(from);
  request.set_lacking(true);
  request.set_old_disks(old_disks);
  const env::Time until = cluster.Now() + kRefillTimeout;
  for (bool told = false;; cluster.Pause(kBetweenRefillAttempts)) {
    auto page = cluster.Ask(frontend::kListBlocksCall, request);
    if (page.status().code() != StatusCode::kUnavailable || cluster.Now() > until) return page;
    if (!std::exchange(told, true)) cluster.Report("waiting: " + page.status().message());
  }
}

// Of all backups, the newest first.
Result<std::vector<Tree>> ReadWindowTrees(const Repository& repository) {
  const Result<Contents> contents = repository.List();
  if (!contents.ok()) return contents.status();
  const Result<std::vector<Manifest>> all = repository.ReadFinished(*contents);
  if (!all.ok()) return all.status();
  std::vector<Tree> trees;
  for (const Manifest& each : *all) {
    if (trees.empty() || trees.back().root.blob != each.windows.root.blob)
      trees.push_back(each.windows);
  }
  if (!trees.empty()) return trees;
  return repository.Explain({StatusCode::kNotFound, "it has no backup that can be read"});
}
using WindowTrees = std::shared_future<Result<std::vector<Tree>>>;

// Sends one extent after another, on one thread at a time.
class RefillLine {
 public:
  RefillLine(Cluster& cluster, const Repository& repository, Meter& meter, size_t line,
             const Manifest* first, WindowTrees trees)
      : cluster_(cluster),
        repository_(repository),
        meter_(meter),
        line_(line),
        trees_(std::move(trees)) {
    if (first != nullptr) first_.emplace(repository, std::span(&first->windows, 1));
  }

  Status Fill(const blockspb::Blocks& wanted) {
    filling_ = RandomNumber();
    const Status filled = Attempt(wanted, /*may_code=*/true);
    return filled.code() == StatusCode::kDataLoss && !ended_ ? Attempt(wanted, false) : filled;
  }

 private:
  // If it `may_code`, it stops at the first block that the backups lack.
  Status Attempt(const blockspb::Blocks& wanted, bool may_code) {
    const objects::ExtentId extent{wanted.extent(), wanted.random()};
    request_ = std::make_shared<blockspb::RefillRequest>();
    request_->set_filling(filling_);
    request_->set_may_code(may_code);
    *request_->mutable_blocks() = NoBlocksOf(extent);
    count_ = 0;
    ended_ = false;
    const Status absent = repository_.Explain({StatusCode::kDataLoss, "no backup has them"});
    Status lack = absent;
    for (int i = 0; i + 1 < wanted.bounds_size(); i += 2) {
      const uint32_t end = std::min(wanted.bounds(i + 1), objects::kExtentBlocks);
      for (uint32_t block = wanted.bounds(i); block < end;) {
        // The disks have the blocks after an odd number of these bounds.
        const auto bound = std::ranges::upper_bound(wanted.kept(), block);
        const bool kept = (bound - wanted.kept().begin()) % 2 == 1;
        const uint32_t left = std::min(end, bound == wanted.kept().end() ? end : *bound) - block;
        const bool goes_on = count_ < Room() && (count_ == 0 || kept == request_->kept());
        uint32_t count = std::min(left, goes_on ? Room() - count_ : kFirstCallBlocks);
        const Result<std::string_view> data =
            kept ? std::string_view() : Read(extent, block, count);
        if (!kept && (!data.ok() || data->empty())) {
          if (!data.ok()) lack = data.status();
          if (may_code || lack.code() != StatusCode::kDataLoss) return lack;
          ++block;
          continue;
        }
        if (Status s = goes_on ? OkStatus() : Send(); !s.ok()) return s;
        if (!kept) count = static_cast<uint32_t>(data->size() / objects::kBlockDataBytes);
        request_->set_kept(kept);
        request_->mutable_data()->append(*data);
        for (count_ += count; count > 0; --count) AddBlock(block++, request_->mutable_blocks());
      }
    }
    request_->set_last(true);
    ended_ = true;
    const Status sent = Send();
    return sent.code() == StatusCode::kDataLoss ? lack : sent;
  }

  uint32_t Room() const { return request_->number() == 0 ? kFirstCallBlocks : kCallBlocks; }

  Result<std::string_view> Read(objects::ExtentId extent, uint32_t block, uint32_t most) {
    if (first_) {
      const Result<std::string_view> data = first_->Read(extent, block, most);
      if (data.ok() ? !data->empty() : data.status().code() != StatusCode::kDataLoss) return data;
    }
    if (!trees_.get().ok()) return trees_.get().status();
    if (!all_) all_.emplace(repository_, *trees_.get());
    return all_->Read(extent, block, most);
  }

  // A member may still read the request after a timeout, so the next is a new one.
  Status Send() {
    const auto sent = std::exchange(request_, std::make_shared<blockspb::RefillRequest>());
    const Status status = cluster_.Refill(line_, sent);
    if (status.ok()) meter_.Pass(sent->data().size());
    request_->set_filling(filling_);
    request_->set_number(sent->number() + 1);
    *request_->mutable_blocks() = NoBlocksOf({sent->blocks().extent(), sent->blocks().random()});
    if (!sent->last()) request_->mutable_data()->reserve(kCallBlocks * objects::kBlockDataBytes);
    count_ = 0;
    return status;
  }

  Cluster& cluster_;
  const Repository& repository_;
  Meter& meter_;
  const size_t line_;
  const WindowTrees trees_;
  std::optional<BlockReader> first_, all_;
  // Of the current extent:
  uint64_t filling_ = 0;
  std::shared_ptr<blockspb::RefillRequest> request_;
  uint32_t count_ = 0;  // its blocks
  bool ended_ = false;
};

class Refilling {
 public:
  Refilling(Cluster& cluster, const Repository& repository, const RefillOptions& options)
      : cluster_(cluster),
        options_(options),
        meter_(cluster, options.bytes_a_second),
        trees_(std::async(std::launch::deferred, ReadWindowTrees, std::cref(repository))) {
    for (size_t line = 0; line < kTransferThreads; ++line)
      lines_.emplace_back(cluster, repository, meter_, line, options.first, trees_);
  }

  Result<uint64_t> Run() {
    if (options_.first == nullptr && !trees_.get().ok()) return trees_.get().status();
    const bool divides = team_.members.size() > 1;
    if (divides && options_.share == RefillOptions::kOwnFirst) {
      if (Status s = Pass(/*only_own=*/true); !s.ok()) return s;
    }
    for (env::Time until = cluster_.Now() + kRefillTimeout;;) {
      pass_ = {};
      if (Status s = Pass(divides && options_.share == RefillOptions::kOwn); !s.ok()) return s;
      // Only a pass that fills nothing proves that all is back.
      const bool idle = pass_.interrupted.ok() && pass_.filled == 0;
      if (idle && !pass_.has_unread_disks) break;
      if (Status s = idle ? AwaitOldDisks() : OkStatus(); !s.ok()) return s;
      if (idle || pass_.filled > 0 || pass_.first_interrupted != stuck_at_)
        until = cluster_.Now() + kRefillTimeout;
      stuck_at_ = pass_.first_interrupted;
      if (cluster_.Now() > until) return pass_.interrupted;
      if (!pass_.interrupted.ok()) cluster_.Pause(kBetweenRefillAttempts);
    }
    if (pass_.lost.ok()) return meter_.bytes();
    return Status(StatusCode::kDataLoss,
                  "some bytes have not come back, but all others have: " + pass_.lost.message() +
                      ". " + std::string(options_.advice));
  }

 private:
  bool IsOwn(const blockspb::Blocks& extent) const {
    const std::vector<std::string> near = team_.Near(extent);
    // The disks were drawn with the extent's random number.
    return near[Checksum(std::to_string(extent.extent())) % near.size()] == team_.self;
  }

  // Returns when a pass is due. After a loss that is only at the end, because each pass would send
  // the extents with lost blocks again.
  Status AwaitOldDisks() {
    for (;; cluster_.Pause(kBetweenLooksAtOldDisks)) {
      const Result<blockspb::ListReply> page = ListLacking(cluster_, 0, old_disks_);
      if (!page.ok() || page->unread_disks() == 0) return page.status();
      if (pass_.lost.ok() && !page->extents().empty()) return OkStatus();
      if (std::exchange(told_unread_, page->unread_disks()) == page->unread_disks()) continue;
      cluster_.Report("waiting: the old disks are being read, " + std::to_string(told_unread_) +
                      " left");
    }
  }

  Status Pass(bool only_own) {
    uint64_t from = 0;
    do {
      const Result<blockspb::ListReply> page = ListLacking(cluster_, from, old_disks_);
      if (!page.ok()) return page.status();
      total_bytes_ = page->named_bytes();
      pass_.has_unread_disks |= page->unread_disks() > 0;
      for (const blockspb::Blocks& extent : page->extents()) {
        if (only_own && !IsOwn(extent)) continue;
        if (Status s = open_.size() < lines_.size() ? OkStatus() : EndFirst(); !s.ok()) return s;
        // Extents end in their order, so this line is free.
        RefillLine* const line = &lines_[begun_++ % lines_.size()];
        open_.emplace_back(extent.extent(),
                           std::async(cluster_.launch(), &RefillLine::Fill, line, extent));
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

  Cluster& cluster_;
  const RefillOptions& options_;
  const blockspb::ListRequest::OldDisks old_disks_ = options_.awaits_old_disks
                                                         ? blockspb::ListRequest::READ_IF_FROZEN
                                                         : blockspb::ListRequest::IGNORE;
  const Team team_ = cluster_.team();
  Meter meter_;
  const WindowTrees trees_;
  std::deque<RefillLine> lines_;
  uint64_t begun_ = 0, total_bytes_ = 0, stuck_at_ = 0;
  uint32_t told_unread_ = 0;
  struct {
    uint64_t filled = 0, first_interrupted = 0;
    Status lost, interrupted;
    bool has_unread_disks = false;
  } pass_;
  // By extent. It is last, because it waits for the threads.
  std::deque<std::pair<uint64_t, std::future<Status>>> open_;
};

}  // namespace

Result<Lacking> FindLacking(Cluster& cluster) {
  Lacking lacking;
  for (uint64_t from = 0;;) {
    const Result<blockspb::ListReply> page =
        ListLacking(cluster, from, blockspb::ListRequest::READ);
    if (!page.ok()) return page.status();
    lacking.unread_disks = std::max(lacking.unread_disks, page->unread_disks());
    if (!page->extents().empty()) lacking.first = page->extents(0).extent();
    from = page->next();
    if (lacking.first != 0 || from == 0) return lacking;
  }
}

Result<uint64_t> Refill(Cluster& cluster, const Repository& repository,
                        const RefillOptions& options) {
  // If the cluster does not answer yet, the refill waits for it.
  const auto plan = StoreFetcher(cluster, /*held=*/true).Plan();
  if (plan.ok() && !HasBytes(*plan)) return uint64_t{0};
  return Refilling(cluster, repository, options).Run();
}

}  // namespace cairn::backup
