#include "src/operations/sites/followed_bytes.h"

#include <algorithm>
#include <deque>
#include <future>
#include <utility>
#include <vector>

#include "src/cluster/monitor/words.h"
#include "src/operations/backups/transfer/refill.h"
#include "src/operations/backups/transfer/store_fetcher.h"

namespace cairn::standby {
namespace {

struct VerifiedBlocks {
  uint64_t read = 0, lost = 0;
};

Result<VerifiedBlocks> VerifyExtent(backup::Cluster& cluster, const blockspb::Blocks& extent) {
  const std::vector<uint32_t> numbers = backup::NumbersOf(extent);
  VerifiedBlocks blocks;
  for (size_t next = 0; next < numbers.size();) {
    if (cluster.stops()) return Status(StatusCode::kCancelled, "the member stops");
    blockspb::Blocks request = backup::NoBlocksOf({extent.extent(), extent.random()});
    for (const size_t end = std::min(next + backup::kCallBlocks, numbers.size()); next < end;)
      backup::AddBlock(numbers[next++], &request);
    const Result<blockspb::ReadReply> reply = cluster.ReadBlocks(request);
    if (!reply.ok()) return reply.status();
    blocks.read += reply->data().size() / objects::kBlockDataBytes;
    blocks.lost += reply->lost();
  }
  return blocks;
}

Result<VerifiedBlocks> VerifyExtents(backup::Cluster& cluster) {
  VerifiedBlocks all;
  std::deque<std::future<Result<VerifiedBlocks>>> open;
  const auto await_until = [&](size_t left) {
    for (; open.size() > left; open.pop_front()) {
      const Result<VerifiedBlocks> blocks = open.front().get();
      if (!blocks.ok()) return blocks.status();
      all.read += blocks->read;
      all.lost += blocks->lost;
    }
    return OkStatus();
  };
  blockspb::ListRequest request;
  do {
    const Result<blockspb::ListReply> page = cluster.Ask(frontend::kListBlocksCall, request);
    if (!page.ok()) return page.status();
    for (const blockspb::Blocks& extent : page->extents()) {
      if (Status s = await_until(backup::kTransferThreads - 1); !s.ok()) return s;
      open.push_back(std::async(cluster.launch(), VerifyExtent, std::ref(cluster), extent));
    }
    request.set_from(page->next());
  } while (request.from() != 0);
  if (Status s = await_until(0); !s.ok()) return s;
  return all;
}

}  // namespace

// The ledger has set the old trash aside, so each block that it still names is needed.
Status FetchBytes(backup::Cluster& cluster, const backup::Repository& repository,
                  const backup::Manifest& manifest) {
  const backup::RefillOptions options{
      .first = &manifest,
      .advice = "Run `cairn repository check`, and then make a new backup of the followed site"};
  return backup::Refill(cluster, repository, options).status();
}

Result<uint64_t> VerifyBytes(backup::Cluster& cluster) {
  const auto plan = backup::StoreFetcher(cluster, /*held=*/true).Plan();
  if (!plan.ok()) return plan.status();
  if (!backup::HasBytes(*plan)) return uint64_t{0};
  const Result<VerifiedBlocks> blocks = VerifyExtents(cluster);
  if (!blocks.ok()) return blocks.status();
  if (blocks->lost == 0) return blocks->read * objects::kBlockDataBytes;
  return Status(StatusCode::kDataLoss,
                "the standby's disks cannot give " +
                    monitor::Size(blocks->lost * objects::kBlockDataBytes) +
                    " of the objects and files; it fetches them again if the repository has them");
}

}  // namespace cairn::standby
