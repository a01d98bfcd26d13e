#include "src/operations/backups/repository/tree_edit.h"

#include <string_view>
#include <utility>
#include <vector>

#include "src/services/s3/protocol/hashes.h"

namespace cairn::backup {
namespace {

constexpr size_t kEditedNodeBytes = 8 << 10, kEditedPackBytes = 8 << 20;

// It goes through the old tree in order, with one open node on each level.
class TreeEditor {
 public:
  TreeEditor(NewPacks& packs, BlobReader& blobs, const TreeEdits& edits, EditMode mode,
             absl::FunctionRef<Status()> pulse)
      : blobs_(blobs), pack_(packs), edits_(edits), mode_(mode), pulse_(pulse) {}

  Result<Tree> Run(const Tree& base) {
    if (mode_ == EditMode::kShare) {
      tree_.bytes = base.bytes;
      tree_.written = base.written;
    }
    Status status = base.levels > 0 ? Visit(base.root.blob, base.levels - 1, true) : OkStatus();
    while (status.ok() && next_ != edits_.end()) status = ApplyNext();
    for (size_t level = 0; status.ok() && level < open_.size(); ++level) {
      const bool names_root = level > 0 && level + 1 == open_.size() && open_[level].entries == 1;
      if (!names_root) {
        status = EndNode(level);
      } else if (codec::Decode(open_[level].last.value, tree_.root)) {
        tree_.levels = static_cast<uint8_t>(level);
      } else {
        status = blobs_.Damaged(base.root.blob);
      }
    }
    if (status.ok()) status = pack_.Flush();
    if (!status.ok()) return status;
    return open_.empty() ? Tree() : tree_;
  }

 private:
  struct OpenNode {
    std::string bytes;
    Entry last;
    size_t entries = 0;
  };

  // The last node of a level also takes the keys behind it.
  Status Visit(const Blob& node, size_t level, bool is_last) {
    if (Status s = pulse_(); !s.ok()) return s;
    const Result<std::vector<Entry>> entries = ReadNode(blobs_, node);
    if (mode_ == EditMode::kSalvage && entries.status().code() == StatusCode::kDataLoss)
      return OkStatus();
    if (!entries.ok()) return entries.status();
    if (mode_ == EditMode::kShare) tree_.bytes -= node.length;
    for (const Entry& entry : *entries) {
      const bool last = is_last && &entry == &entries->back();
      if (Status s = level == 0 ? Merge(entry) : Branch(node, level, entry, last); !s.ok())
        return s;
    }
    return OkStatus();
  }

  Status Branch(const Blob& node, size_t level, const Entry& entry, bool is_last) {
    const bool edited = next_ != edits_.end() && (is_last || next_->first <= entry.key);
    if (edited || mode_ != EditMode::kShare) {
      Child child;
      if (!codec::Decode(entry.value, child)) return blobs_.Damaged(node);
      return Visit(child.blob, level - 1, is_last);
    }
    for (size_t below = 0; below < level && below < open_.size(); ++below) {
      if (Status s = EndNode(below); !s.ok()) return s;
    }
    return Add(level, entry);
  }

  Status Merge(const Entry& entry) {
    while (next_ != edits_.end() && next_->first < entry.key) {
      if (Status s = ApplyNext(); !s.ok()) return s;
    }
    return next_ != edits_.end() && next_->first == entry.key ? ApplyNext() : Add(0, entry);
  }

  Status ApplyNext() {
    const auto& edit = *next_++;
    return edit.second ? Add(0, {edit.first, *edit.second}) : OkStatus();
  }

  Status Add(size_t level, const Entry& entry) {
    if (level >= open_.size()) open_.resize(level + 1);
    // With one entry a branch, long keys would make the tree grow for ever.
    if (open_[level].bytes.size() >= kEditedNodeBytes && open_[level].entries > 1) {
      if (Status s = EndNode(level); !s.ok()) return s;
    }
    OpenNode& node = open_[level];
    codec::Append(&node.bytes, entry.key, entry.value);
    node.last = entry;
    ++node.entries;
    return OkStatus();
  }

  Status EndNode(size_t level) {
    const OpenNode node = std::exchange(open_[level], {});
    if (node.entries == 0) return OkStatus();
    const Child child{pack_.Add(node.bytes),
                      std::string(s3::Hash(s3::Algorithm::kSha256, node.bytes).view())};
    tree_.bytes += child.blob.length;
    tree_.written += child.blob.length;
    if (Status s = pack_.size() < kEditedPackBytes ? OkStatus() : pack_.Flush(); !s.ok()) return s;
    return Add(level + 1, {node.last.key, codec::Encode(child)});
  }

  BlobReader& blobs_;
  PackWriter pack_;
  const TreeEdits& edits_;
  const EditMode mode_;
  const absl::FunctionRef<Status()> pulse_;
  TreeEdits::const_iterator next_ = edits_.begin();
  std::vector<OpenNode> open_;  // by level
  Tree tree_;
};

}  // namespace

Result<Tree> EditTree(NewPacks& packs, BlobReader& blobs, const Tree& base, const TreeEdits& edits,
                      EditMode mode, absl::FunctionRef<Status()> pulse) {
  if (edits.empty() && mode == EditMode::kShare) return base;
  return TreeEditor(packs, blobs, edits, mode, pulse).Run(base);
}

}  // namespace cairn::backup
