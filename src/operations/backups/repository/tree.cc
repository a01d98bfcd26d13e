#include "src/operations/backups/repository/tree.h"

#include <algorithm>

#include "src/base/checksum.h"
#include "src/services/s3/protocol/hashes.h"

namespace cairn::backup {
namespace {

// Beyond the least size, a node ends after kNodeStride bytes on average.
constexpr size_t kLeastNodeBytes = 4 << 10, kNodeStride = 8 << 10, kMostNodeBytes = 128 << 10;
constexpr size_t kTreePackBytes = 8 << 20;

}  // namespace

Result<std::vector<Entry>> ReadNode(BlobReader& blobs, const Blob& node) {
  const Result<std::string> bytes = blobs.Read(node);
  if (!bytes.ok()) return bytes.status();
  std::vector<Entry> entries;
  if (!codec::Decode(*bytes, codec::Rest(entries))) return blobs.Damaged(node);
  return entries;
}

Result<std::span<const Entry>> TreeReader::Seek(std::string_view key, size_t level) {
  Child next = tree_.root;
  for (size_t at = tree_.levels; at-- > level;) {
    auto& [blob, entries] = path_[at];
    if (blob != next.blob) {
      auto node = ReadNode(blobs_, next.blob);
      if (!node.ok()) return node.status();
      path_[at] = {next.blob, *std::move(node)};
    }
    const auto first = std::ranges::lower_bound(entries, key, {}, &Entry::key);
    if (at == level || first == entries.end()) return std::span<const Entry>(first, entries.end());
    if (!codec::Decode(first->value, next)) return blobs_.Damaged(blob);
  }
  return std::span<const Entry>();
}

Result<std::string_view> TreeReader::Get(std::string_view key) {
  const auto entries = Seek(key);
  if (!entries.ok()) return entries.status();
  if (entries->empty() || entries->front().key != key) return std::string_view();
  return std::string_view(entries->front().value);
}

TreeWriter::TreeWriter(NewPacks& packs, BlobReader& blobs, const Tree& base)
    : damaged_(packs.damaged),
      base_(blobs, base.written > 2 * base.bytes ? Tree() : base),
      leaves_(packs),
      branches_(packs) {
  tree_.written = base_.tree().written;
}

Status TreeWriter::Add(size_t level, std::string_view key, std::string_view value) {
  if (level == open_.size()) open_.emplace_back();
  OpenNode& node = open_[level];
  codec::Append(&node.bytes, key, value);
  node.last_key = key;
  // With one entry a branch, long keys would make the tree grow for ever.
  if ((++node.entries == 1 && level > 0) || node.bytes.size() < kLeastNodeBytes) return OkStatus();
  const bool ends = Checksum(key, level) % kNodeStride < key.size() + value.size();
  return ends || node.bytes.size() >= kMostNodeBytes ? EndNode(level) : OkStatus();
}

// What cannot be found because of damage is written again.
Result<Child> TreeWriter::InBase(size_t level, std::string_view last_key) {
  if (level + 1 == base_.tree().levels) return base_.tree().root;
  const auto entries = base_.Seek(last_key, level + 1);
  if (!entries.ok() && entries.status().code() != StatusCode::kDataLoss) return entries.status();
  if (!entries.ok() || entries->empty()) return Child();
  return codec::Parse<Child>(entries->front().value).value_or(Child());
}

Status TreeWriter::EndNode(size_t level) {
  const OpenNode node = std::exchange(open_[level], {});
  const std::string sha256(s3::Hash(s3::Algorithm::kSha256, node.bytes).view());
  Result<Child> child = InBase(level, node.last_key);
  if (!child.ok()) return child.status();
  if (child->sha256 != sha256 || damaged_.contains(child->blob.pack)) {
    PackWriter& pack = level == 0 ? leaves_ : branches_;
    child = Child{pack.Add(node.bytes), sha256};
    tree_.written += child->blob.length;
    if (Status s = pack.size() < kTreePackBytes ? OkStatus() : pack.Flush(); !s.ok()) return s;
  }
  tree_.bytes += child->blob.length;
  tree_.root = *child;
  tree_.levels = static_cast<uint8_t>(level + 1);
  return Add(level + 1, node.last_key, codec::Encode(*child));
}

Status TreeWriter::Flush() {
  if (Status s = leaves_.Flush(); !s.ok()) return s;
  return branches_.Flush();
}

Result<Tree> TreeWriter::Finish() {
  for (size_t level = 0; level < open_.size(); ++level) {
    const bool names_root = level > 0 && level + 1 == open_.size() && open_[level].entries == 1;
    if (names_root || open_[level].entries == 0) continue;
    if (Status s = EndNode(level); !s.ok()) return s;
  }
  if (Status s = Flush(); !s.ok()) return s;
  return tree_;
}

}  // namespace cairn::backup
