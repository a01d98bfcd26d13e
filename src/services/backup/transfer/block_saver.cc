#include "src/services/backup/transfer/block_saver.h"

#include <algorithm>
#include <array>
#include <utility>

#include "src/cluster/monitor/words.h"

namespace cairn::backup {
namespace {

constexpr size_t kSavingThreads = 4, kMostOpenWindows = 1024;
// A window with more is written anew, so that a restore needs few requests.
constexpr size_t kMostParts = 64;

}  // namespace

BlockSaver::BlockSaver(Cluster& cluster, Meter& meter, NewPacks& packs, const Tree& base, Tick tick)
    : cluster_(cluster),
      meter_(meter),
      packs_(packs),
      tick_(std::move(tick)),
      blobs_(packs.repository),
      base_(blobs_, base),
      writer_(packs, blobs_, base) {}

Result<Tree> BlockSaver::Run() {
  blockspb::ListRequest request;
  uint64_t last_extent = 0;  // the saved stores name no later one
  do {
    const auto page = cluster_.Ask<blockspb::ListReply>("/cairnpb.Blocks/List", request);
    if (!page.ok()) return page.status();
    if (request.from() == 0) {
      last_extent = page->last_extent();
      total_bytes_ = page->named_bytes();
    }
    for (const blockspb::Blocks& extent : page->extents()) {
      if (Status s = AddExtent(extent); !s.ok()) return s;
    }
    request.set_from(page->next());
  } while (request.from() != 0 && request.from() <= last_extent);
  while (!open_.empty()) {
    if (Status s = EndFirst(); !s.ok()) return s;
  }
  cluster_.Report("objects and files: " + monitor::Size(bytes()));
  return writer_.Finish();
}

Status BlockSaver::AddExtent(const blockspb::Blocks& extent) {
  std::array<BlockSet, objects::kExtentBlocks / kWindowBlocks> live;
  for (const uint32_t block : NumbersOf(extent))
    live[block / kWindowBlocks].set(block % kWindowBlocks);
  for (uint32_t i = 0; i < live.size(); ++i) {
    if (live[i].none()) continue;
    const Status added =
        AddWindow({{extent.extent(), extent.random()}, i * kWindowBlocks, live[i]});
    if (!added.ok()) return added;
  }
  return OkStatus();
}

Status BlockSaver::AddWindow(Window window) {
  while (threads_ == kSavingThreads || open_.size() == kMostOpenWindows) {
    if (Status s = EndFirst(); !s.ok()) return s;
  }
  const Result<std::string_view> value = base_.Get(WindowKey(window.extent, window.first));
  const auto parts = value.ok() ? DecodeParts(*value) : value.status();
  if (!parts.ok() && parts.status().code() != StatusCode::kDataLoss) return parts.status();
  window.lacked = window.live;
  size_t stored = 0;
  for (size_t i = 0; parts.ok() && i < parts->size(); ++i) {
    const BlockSet has = SetOf((*parts)[i].blocks);
    if ((has & window.lacked).none() || packs_.damaged.contains((*parts)[i].index.pack)) continue;
    window.parts.push_back((*parts)[i]);
    window.lacked &= ~has;
    stored += has.count();
  }
  const bool anew = stored > 2 * window.live.count() || window.parts.size() >= kMostParts;
  const bool reads = anew || window.lacked.any();
  threads_ += reads ? 1 : 0;
  open_.push_back({std::async(reads ? std::launch::async : std::launch::deferred, &BlockSaver::Save,
                              this, std::move(window), anew),
                   reads});
  return OkStatus();
}

// An old part stays while it has a block that the cluster has lost.
Result<BlockSaver::Window> BlockSaver::Save(Window window, bool anew) {
  const BlockSet wanted = anew ? window.live : window.lacked;
  PartWriter writer(packs_);
  BlockSet rest = wanted, got;
  for (uint32_t next = 0; rest.any();) {
    blockspb::Blocks request = NoBlocksOf(window.extent);
    BlockSet asked;
    for (uint32_t count = 0; next < kWindowBlocks && count < kCallBlocks; ++next) {
      if (!wanted[next]) continue;
      AddBlock(window.first + next, &request);
      asked.set(next);
      ++count;
    }
    const Result<blockspb::ReadReply> reply = cluster_.ReadBlocks(request);
    window.unanswered = reply.status();
    if (!reply.ok()) break;
    std::string_view data = reply->data();
    for (const uint32_t block : NumbersOf(reply->found())) {
      writer.Add(block - window.first, data.substr(0, objects::kBlockDataBytes));
      data.remove_prefix(objects::kBlockDataBytes);
      got.set(block - window.first);
    }
    window.missing += std::min<size_t>(reply->lost(), (asked & ~got & window.lacked).count());
    rest &= ~asked;
    meter_.Pass(reply->data().size());
  }
  window.missing += (rest & window.lacked).count();
  if (got.none()) return window;
  Result<Part> part = writer.Finish();
  if (!part.ok()) return part.status();
  std::erase_if(window.parts,
                [&](const Part& old) { return (SetOf(old.blocks) & window.live & ~got).none(); });
  window.parts.push_back(*std::move(part));
  return window;
}

Status BlockSaver::EndFirst() {
  do {
    if (Status s = tick_(/*in_doubt=*/false); !s.ok()) return s;
    if (meter_.IsTimeToReport()) {
      cluster_.Report("objects and files: " + monitor::Size(bytes()) + " of at most " +
                      monitor::Size(std::max(bytes(), total_bytes_)));
    }
  } while (open_.front().window.wait_for(env::seconds(1)) == std::future_status::timeout);
  const Result<Window> window = open_.front().window.get();
  threads_ -= open_.front().has_thread ? 1 : 0;
  open_.pop_front();
  if (!window.ok()) return window.status();
  if (!window->unanswered.ok()) {
    if (Status s = tick_(/*in_doubt=*/true); !s.ok()) return s;
    if (missing_blocks_ == 0)
      cluster_.Report("some bytes cannot be read: " + window->unanswered.message());
  }
  blocks_ += window->live.count() - window->missing;
  missing_blocks_ += window->missing;
  if (window->parts.empty()) return OkStatus();
  last_key_ = WindowKey(window->extent, window->first);
  return writer_.Add(last_key_, EncodeParts(window->parts));
}

Result<Tree> BlockSaver::Progress() {
  if (Status s = writer_.Flush(); !s.ok()) return s;
  TreeWriter copy = writer_;
  for (std::string last = last_key_;;) {
    const auto entries = base_.Seek(last + '\0');
    if (!entries.ok() || entries->empty()) return copy.Finish();
    for (const Entry& entry : *entries) {
      if (Status s = copy.Add(entry.key, entry.value); !s.ok()) return s;
    }
    last = entries->back().key;
  }
}

}  // namespace cairn::backup
