#include "src/services/volumes/api/pending_commits.h"

#include <map>
#include <utility>

#include "src/base/check.h"
#include "src/base/mutation.h"

namespace cairn::volumes {
namespace {

// The changes travel with the lock. Larger ones would take longer than the sync that they save.
constexpr size_t kMostPendingBytes = 48 << 10;

struct JoinedChange {
  Block::Form form = Block::Form::kPatch;
  uint64_t checksum = 0;
  std::string bytes;
};

void JoinChange(const Block& block, JoinedChange& joined) {
  joined.checksum = block.checksum;
  if (block.form == Block::Form::kWhole || MUTATION("volumes-turn-lacks-earlier-change")) {
    joined.form = block.form;
    joined.bytes = block.bytes;
  } else if (joined.form == Block::Form::kWhole) {
    ApplyPatch(block.bytes, BlockSpan(joined.bytes.data(), kBlockBytes));
  } else {
    const std::string earlier = std::exchange(joined.bytes, {});
    JoinPatches(earlier, block.bytes, &joined.bytes);
  }
}

}  // namespace

bool PendingCommits::MaybeAdd(const Snapshot& head, Ticket by, const Write& write,
                              LogIndex latest) {
  const Snapshot& base = empty() ? head : entries_.back().result;
  // After a cut, a later commit could bring a block back as zeros without naming it.
  if (write.base != base.commit || write.part != 1 || !write.last || write.size < base.size)
    return false;
  size_t bytes = 0;
  for (const Entry& entry : entries_) bytes += entry.blocks.size();
  for (const Block& block : write.blocks) bytes += block.bytes.size();
  if (entries_.size() == kMaxPendingCommits || bytes > kMostPendingBytes) return false;
  Entry entry{by, {{base.commit.revision + 1, write.id}, write.size}, latest, {}};
  for (const Block& block : write.blocks) AppendBlock(block, &entry.blocks);
  entries_.push_back(std::move(entry));
  return true;
}

bool PendingCommits::MaybeRetire(const Snapshot& head, LogIndex applied) {
  const bool retires = !empty() && entries_.front().result.commit == head.commit;
  if (retires) entries_.pop_front();
  if (!empty() && (entries_.front().result.commit.revision <= head.commit.revision ||
                   entries_.front().latest <= applied))
    Clear();
  return retires;
}

std::string PendingCommits::Describe(const Snapshot& head) const {
  std::map<uint32_t, JoinedChange> changes;
  for (const Entry& entry : entries_) {
    Reply decoded;
    CHECK(Decode(entry.blocks, &decoded));
    for (const Block& block : decoded.blocks) JoinChange(block, changes[block.index]);
  }
  Reply reply{.snapshot = head, .pending = entries_.back().result};
  for (const auto& [index, change] : changes)
    reply.pending_blocks.push_back({index, change.form, change.checksum, change.bytes});
  std::string bytes;
  Encode(reply, &bytes);
  return bytes;
}

}  // namespace cairn::volumes
