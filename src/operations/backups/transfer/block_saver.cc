#include "src/operations/backups/transfer/block_saver.h"

#include <algorithm>
#include <array>
#include <utility>

#include "proto/cairn/backup.pb.h"
#include "src/base/checksum.h"
#include "src/base/invalid.h"
#include "src/base/ordered_key.h"
#include "src/cluster/monitor/words.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/backups/repository/chain.h"
#include "src/operations/backups/repository/choice.h"

namespace cairn::backup {
namespace {

// A window with more is written anew, so that a restore needs few requests.
constexpr size_t kMostParts = 64;
constexpr size_t kMostWaitingEdits = 1 << 16, kExtentsInARequest = 256;
// The manifest names so many. The next backup lists all extents behind them.
constexpr size_t kMostTrimmedExtents = 1 << 14;
constexpr env::Duration kHelperShunnedFor = env::seconds(300);
// The keys of the ledger's extents. Each change of an extent's references rewrites its record.
constexpr std::string_view kExtentRecords = "Le";

uint64_t ChecksumOfPacks(const std::set<PackId>& packs) {
  uint64_t sum = 0;
  for (const PackId pack : packs) sum = Checksum(PackFile(pack), sum);
  return sum;
}

// Moves up to `most` blocks of `rest` into the result.
blockspb::Blocks TakeBlocks(objects::ExtentId extent, uint32_t first, size_t most, BlockSet* rest) {
  blockspb::Blocks blocks = NoBlocksOf(extent);
  for (uint32_t next = 0; next < kWindowBlocks && most > 0; ++next) {
    if (!(*rest)[next]) continue;
    AddBlock(first + next, &blocks);
    rest->reset(next);
    --most;
  }
  return blocks;
}

struct NewPart {
  Part part;             // it may have no blocks
  uint64_t missing = 0;  // of `needed`, and not just freed
  Status unanswered;
};

Result<NewPart> WritePart(Cluster& cluster, Meter& meter, NewPacks& packs, objects::ExtentId extent,
                          uint32_t first, BlockSet rest, const BlockSet& needed) {
  PartWriter writer(packs);
  NewPart made;
  while (rest.any() && made.unanswered.ok()) {
    BlockSet absent = rest;
    const auto reply = cluster.ReadBlocks(TakeBlocks(extent, first, kCallBlocks, &rest));
    made.unanswered = reply.status();
    if (!reply.ok()) {
      made.missing += (absent & needed).count();
      continue;
    }
    std::string_view data = reply->data();
    for (const uint32_t block : NumbersOf(reply->found())) {
      writer.Add(block - first, data.substr(0, objects::kBlockDataBytes));
      data.remove_prefix(objects::kBlockDataBytes);
      absent.reset(block - first);
    }
    made.missing += std::min<size_t>(reply->lost(), (absent & ~rest & needed).count());
    meter.Pass(reply->data().size());
  }
  Result<Part> part = writer.Finish();
  if (!part.ok()) return part.status();
  made.part = *std::move(part);
  return made;
}

}  // namespace

Result<WindowScope> FindWindowScope(BlobReader& blobs, const Manifest& earlier,
                                    const Manifest& made, const std::set<PackId>& damaged) {
  cairnpb::BackupHead head;
  if (!head.ParseFromString(earlier.head)) head.Clear();
  if (!damaged.empty() && head.avoided_damage() != ChecksumOfPacks(damaged))
    return WindowScope{.suspect = true};
  const SavedStore* const from = earlier.Find(objects::kStoreName);
  const SavedStore* const to = made.Find(objects::kStoreName);
  if (head.settled_extent() == 0 || from == nullptr || to == nullptr || !Continues(made, earlier))
    return WindowScope();
  WindowScope scope{head.settled_extent()};
  // Their trash may count now, for example because a slow download has pinned it.
  for (const uint64_t extent : head.trimmed_extents()) {
    if (extent <= scope.settled) scope.changed.push_back(extent);
  }
  const Status visited =
      VisitChangedKeys(blobs, *from, *to, kExtentRecords,
                       [&](std::string_view key, std::optional<std::string_view>) {
                         const uint64_t number = NumberInKey(key, kExtentRecords.size());
                         if (number <= scope.settled) scope.changed.push_back(number);
                         return OkStatus();
                       });
  if (visited.code() == StatusCode::kFailedPrecondition || visited.code() == StatusCode::kDataLoss)
    return WindowScope();
  if (!visited.ok()) return visited;
  std::ranges::sort(scope.changed);
  scope.changed.erase(std::unique(scope.changed.begin(), scope.changed.end()), scope.changed.end());
  return scope;
}

// Only this process can keep to a limited rate.
BlockSaver::BlockSaver(Cluster& cluster, Meter& meter, NewPacks& packs, const Tree& base, Tick tick)
    : cluster_(cluster),
      meter_(meter),
      packs_(packs),
      tick_(std::move(tick)),
      team_(meter.is_limited() ? Team() : cluster.team()),
      blobs_(packs.repository),
      tree_(base) {}

Status BlockSaver::Run(const WindowScope& scope, uint64_t last_extent, Manifest* made) {
  number_ = made->id.number;
  without_ = scope.without;
  Status status = scope.suspect ? OkStatus() : Update(scope);
  if (scope.suspect || status.code() == StatusCode::kDataLoss) {
    status = Edit(EditMode::kSalvage);
    if (status.ok()) status = Update({});
  }
  if (!status.ok()) return status;
  made->windows = tree_;
  made->missing_bytes = missing_blocks_ * objects::kBlockDataBytes;
  const uint64_t saved_bytes = total_bytes_ - std::min(total_bytes_, made->missing_bytes);
  made->bytes += saved_bytes;
  cluster_.Report("objects and files: " + monitor::Size(saved_bytes));

  // A later extent may be in the tree, and never in a saved `files`. No change would then name it.
  cairnpb::BackupHead head;
  CHECK(head.ParseFromString(made->head));
  uint64_t settled =
      first_incomplete_ == 0 ? last_extent : std::min(last_extent, first_incomplete_ - 1);
  head.mutable_trimmed_extents()->Add(trimmed_.begin(), trimmed_.end());
  if (trimmed_.size() == kMostTrimmedExtents) settled = std::min(settled, *trimmed_.rbegin());
  head.set_settled_extent(settled);
  head.set_avoided_damage(ChecksumOfPacks(packs_.damaged));
  made->head = head.SerializeAsString();
  return OkStatus();
}

Status BlockSaver::Update(const WindowScope& scope) {
  open_.clear();
  threads_.clear();
  trimmed_.clear();
  seen_blocks_ = missing_blocks_ = first_incomplete_ = 0;
  base_.emplace(blobs_, tree_);
  Status status = UpdateChanged(scope.changed);
  if (status.ok()) status = UpdateFrom(scope.settled + 1);
  while (status.ok() && !open_.empty()) status = EndFirst();
  if (!status.ok()) return status;
  const bool edited = !edits_.empty() || tree_.root.blob != base_->tree().root.blob;
  return Edit(edited && IsMostlyDead(tree_) ? EditMode::kRewrite : EditMode::kShare);
}

Status BlockSaver::UpdateChanged(const std::vector<uint64_t>& changed) {
  for (auto next = changed.begin(); next != changed.end();) {
    const auto end = next + std::min<ptrdiff_t>(changed.end() - next, kExtentsInARequest);
    blockspb::ListRequest request;
    request.mutable_only()->Add(next, end);
    *request.mutable_without() = without_;
    const auto page = cluster_.Ask(frontend::kListBlocksCall, request);
    if (!page.ok()) return page.status();
    if (page->next() != 0 && page->next() <= *next)
      return {StatusCode::kInternal, "the member's answer is malformed"};
    if (Status s = AddExtents(*page); !s.ok()) return s;
    for (; next != end && (page->next() == 0 || *next < page->next()); ++next) {
      if (Status s = DropUnlisted(*next, *next + 1); !s.ok()) return s;
    }
  }
  return OkStatus();
}

Status BlockSaver::UpdateFrom(uint64_t first) {
  uint64_t last_extent = 0;  // the saved stores name no later one
  for (uint64_t from = first; from != UINT64_MAX;) {
    blockspb::ListRequest request;
    request.set_from(from);
    *request.mutable_without() = without_;
    const auto page = cluster_.Ask(frontend::kListBlocksCall, request);
    if (!page.ok()) return page.status();
    if (from == first) last_extent = page->last_extent();
    const uint64_t end =
        page->next() != 0 && page->next() <= last_extent ? page->next() : UINT64_MAX;
    if (Status s = AddExtents(*page); !s.ok()) return s;
    if (Status s = DropUnlisted(std::exchange(from, end), end); !s.ok()) return s;
  }
  return OkStatus();
}

Status BlockSaver::AddExtents(const blockspb::ListReply& page) {
  total_bytes_ = page.named_bytes();
  listed_.clear();
  trimmed_.insert(page.trimmed().begin(), page.trimmed().end());
  while (trimmed_.size() > kMostTrimmedExtents) trimmed_.erase(std::prev(trimmed_.end()));
  for (const blockspb::Blocks& extent : page.extents()) {
    std::array<BlockSet, objects::kExtentBlocks / kWindowBlocks> live;
    for (const uint32_t block : NumbersOf(extent))
      live[block / kWindowBlocks].set(block % kWindowBlocks);
    const std::vector<std::string> near = team_.Near(extent);
    for (uint32_t i = 0; i < live.size(); ++i) {
      if (live[i].none()) continue;
      const Status added =
          AddWindow({{extent.extent(), extent.random()}, i * kWindowBlocks, live[i]}, near);
      if (!added.ok()) return added;
    }
  }
  return tick_(/*in_doubt=*/false);
}

// Of the extents [first, end).
Status BlockSaver::DropUnlisted(uint64_t first, uint64_t end) {
  const std::string end_key = OrderedKey(end);
  for (std::string from = OrderedKey(first);;) {
    const auto entries = base_->Seek(from);
    if (!entries.ok() || entries->empty()) return entries.status();
    for (const Entry& entry : *entries) {
      if (entry.key >= end_key) return OkStatus();
      if (Status s = listed_.contains(entry.key) ? OkStatus() : Note(entry.key, {}); !s.ok())
        return s;
    }
    from = entries->back().key + '\0';
    if (Status s = tick_(/*in_doubt=*/false); !s.ok()) return s;
  }
}

Status BlockSaver::AddWindow(Window window, const std::vector<std::string>& near) {
  const Result<std::string_view> value =
      base_->Get(*listed_.insert(WindowKey(window.extent, window.first)).first);
  if (!value.ok()) return value.status();
  window.before = *value;
  const Result<std::vector<Part>> parts = DecodeParts(*value);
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
  window.wanted = anew ? window.live : window.lacked;
  if (window.wanted.none()) return End(window);
  while (threads_[window.helper = ChooseHelper(window, near)] >= kTransferThreads) {
    if (Status s = EndFirst(); !s.ok()) return s;
  }
  Start(std::move(window));
  return OkStatus();
}

// The least busy of the members next to the disks. A small window is not worth a message.
std::string BlockSaver::ChooseHelper(const Window& window, const std::vector<std::string>& near) {
  std::optional<std::string> best;
  for (const std::string& member : near) {
    const std::string helper = member == team_.self ? "" : member;
    if (shunned_.contains(helper) && cluster_.Now() < shunned_.at(helper)) continue;
    if (!best || threads_[helper] < threads_[*best]) best = helper;
  }
  return best && window.wanted.count() >= kCallBlocks ? *best : "";
}

void BlockSaver::Start(Window window) {
  ++threads_[window.helper];
  open_.push_back(std::async(cluster_.launch(), &BlockSaver::Save, this, std::move(window)));
}

// An old part stays while it has a block that the cluster has lost.
Result<BlockSaver::Window> BlockSaver::Save(Window window) {
  Part part;
  if (window.helper.empty()) {
    Result<NewPart> made = WritePart(cluster_, meter_, packs_, window.extent, window.first,
                                     window.wanted, window.lacked);
    if (!made.ok()) return made.status();
    window.missing = made->missing;
    window.unanswered = made->unanswered;
    part = std::move(made->part);
  } else {
    Result<Part> helped = AskHelper(window);
    window.unanswered = helped.status();
    if (helped.ok()) part = *std::move(helped);
  }
  if (part.blocks.empty()) return window;
  const BlockSet rest = window.live & ~SetOf(part.blocks);
  std::erase_if(window.parts, [&](const Part& old) { return (SetOf(old.blocks) & rest).none(); });
  window.parts.push_back(std::move(part));
  return window;
}

// A helper that is late writes a pack that nothing names, because each request has its own.
Result<Part> BlockSaver::AskHelper(const Window& window) {
  const PackId pack{packs_.run, packs_.count++};
  blockspb::SaveRequest request;
  request.set_backup(number_);
  request.set_run(pack.run);
  request.set_pack(pack.number);
  BlockSet wanted = window.wanted;
  *request.mutable_blocks() = TakeBlocks(window.extent, window.first, kWindowBlocks, &wanted);
  const Result<blockspb::SaveReply> reply = cluster_.SaveAt(window.helper, request);
  if (!reply.ok()) return reply.status();
  const std::optional<Part> part = codec::Parse<Part>(reply->part());
  if (!part || part->index.pack != pack || SetOf(part->blocks) != window.wanted) {
    return Status(StatusCode::kUnavailable,
                  reply->error().empty() ? "it has not got all blocks" : reply->error());
  }
  packs_.bytes += reply->bytes();
  meter_.Pass(window.wanted.count() * objects::kBlockDataBytes);
  return *part;
}

Status BlockSaver::EndFirst() {
  do {
    if (Status s = tick_(/*in_doubt=*/false); !s.ok()) return s;
    if (meter_.IsTimeToReport()) {
      const uint64_t seen = seen_blocks_ * objects::kBlockDataBytes;
      cluster_.Report("objects and files: " + monitor::Size(seen) + " of at most " +
                      monitor::Size(std::max(seen, total_bytes_)));
    }
  } while (open_.front().wait_for(env::seconds(1)) == std::future_status::timeout);
  Result<Window> window = open_.front().get();
  open_.pop_front();
  if (!window.ok()) return window.status();
  --threads_[window->helper];
  if (window->unanswered.ok()) return End(*window);
  if (!window->helper.empty()) {
    shunned_[std::exchange(window->helper, "")] = cluster_.Now() + kHelperShunnedFor;
    // At the front, so that those which fail together are saved one by one, in little memory.
    ++threads_[""];
    open_.push_front(std::async(cluster_.launch(), &BlockSaver::Save, this, *std::move(window)));
    return OkStatus();
  }
  if (Status s = tick_(/*in_doubt=*/true); !s.ok()) return s;
  if (missing_blocks_ == 0)
    cluster_.Report("some bytes cannot be read: " + window->unanswered.message());
  return End(*window);
}

Status BlockSaver::End(const Window& window) {
  seen_blocks_ += window.live.count();
  missing_blocks_ += window.missing;
  if (window.missing > 0 && (first_incomplete_ == 0 || window.extent.number < first_incomplete_))
    first_incomplete_ = window.extent.number;
  std::string value = EncodeParts(window.parts);
  if (value == window.before) return OkStatus();
  return Note(WindowKey(window.extent, window.first),
              value.empty() ? std::nullopt : std::optional(std::move(value)));
}

Status BlockSaver::Note(std::string key, std::optional<std::string> value) {
  edits_[std::move(key)] = std::move(value);
  return keeps_edits_ || edits_.size() < kMostWaitingEdits ? OkStatus() : Edit(EditMode::kShare);
}

// Only a rewrite takes long.
Status BlockSaver::Edit(EditMode mode) {
  rewriting_ = mode != EditMode::kShare;
  const Result<Tree> edited = EditTree(packs_, blobs_, tree_, edits_, mode, [this] {
    return rewriting_ ? tick_(/*in_doubt=*/false) : OkStatus();
  });
  rewriting_ = false;
  if (!edited.ok()) return edited.status();
  tree_ = *edited;
  edits_.clear();
  return OkStatus();
}

Result<Tree> BlockSaver::Progress() {
  if (Status s = rewriting_ ? OkStatus() : Edit(EditMode::kShare); !s.ok()) return s;
  return tree_;
}

Result<blockspb::SaveReply> SaveAsHelper(Cluster& cluster, const Repository& repository,
                                         const blockspb::SaveRequest& request) {
  const std::vector<uint32_t> numbers = NumbersOf(request.blocks());
  const uint32_t first = numbers.empty() ? 0 : numbers.front() / kWindowBlocks * kWindowBlocks;
  BlockSet wanted;
  for (const uint32_t block : numbers) {
    if (block - first >= kWindowBlocks) return Invalid("the blocks must be of one window");
    wanted.set(block - first);
  }
  NewPacks packs{repository, request.run()};
  packs.count = request.pack();
  Meter meter(cluster, 0);
  const Result<NewPart> made =
      WritePart(cluster, meter, packs, {request.blocks().extent(), request.blocks().random()},
                first, wanted, wanted);
  if (!made.ok()) return made.status();
  if (!made->unanswered.ok()) return made->unanswered;
  blockspb::SaveReply reply;
  reply.set_part(codec::Encode(made->part));
  reply.set_bytes(packs.bytes);
  return reply;
}

}  // namespace cairn::backup
