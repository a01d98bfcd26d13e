#include "src/services/etcd/bolt/writer.h"

#include <cstring>
#include <utility>

namespace cairn::bolt {
namespace {

constexpr PageId kFreelist = 2;
// As in bbolt, a page that has fewer elements than this takes another one, however large it is.
constexpr size_t kLeastElements = 2;

template <class T>
void Append(const T& value, std::string* to) {
  char bytes[sizeof value];
  std::memcpy(bytes, &value, sizeof value);
  to->append(bytes, sizeof value);
}

// In an element, the position counts from the element itself.
template <class Element>
void FixPositions(std::string* elements) {
  for (size_t at = 0; at < elements->size(); at += sizeof(Element)) {
    Element element;
    std::memcpy(&element, elements->data() + at, sizeof element);
    element.position += static_cast<uint32_t>(elements->size() - at);
    std::memcpy(elements->data() + at, &element, sizeof element);
  }
}

}  // namespace

Writer::Writer(const Extent& planned) : keeps_pages_(true) { WriteHead(planned); }

void Writer::WriteHead(const Extent& planned) {
  for (PageId id = 0; id < kFreelist; ++id) {
    Append(PageHeader{id, kMetaPage, 0, 0}, &pages_);
    Meta meta{.magic = kMagic,
              .version = kVersion,
              .page_size = kPageBytes,
              .flags = 0,
              .root = {planned.root, 0},
              .freelist = kFreelist,
              .end = planned.end,
              .transaction = id,
              .checksum = 0};
    meta.checksum = MetaChecksum(meta);
    Append(meta, &pages_);
    pages_.resize((id + 1) * kPageBytes);
  }
  Append(PageHeader{kFreelist, kFreelistPage, 0, 0}, &pages_);
  pages_.resize(end_ * kPageBytes);
}

void Writer::BeginBucket(std::string_view name) {
  if (!bucket_.empty()) roots_[std::exchange(bucket_, "")] = EndTree();
  bucket_ = name;
}

Writer::Extent Writer::Finish() {
  BeginBucket("");
  for (const auto& [name, root] : roots_) {
    std::string bucket;
    Append(Bucket{root, 0}, &bucket);
    AddToLeaf(kBucketElement, name, bucket);
  }
  const PageId root = EndTree();
  return {root, end_};
}

// The next pages are probably as many, and growing would copy them again and again.
std::string Writer::TakePages() {
  std::string taken = std::exchange(pages_, {});
  pages_.reserve(taken.size());
  return taken;
}

void Writer::AddToLeaf(uint32_t flags, std::string_view key, std::string_view value) {
  const size_t bytes = sizeof(LeafElement) + key.size() + value.size();
  MakeRoom(0, bytes);
  Node& leaf = Count(0, key, bytes);
  if (!keeps_pages_) return;
  Append(LeafElement{flags, static_cast<uint32_t>(leaf.data.size()),
                     static_cast<uint32_t>(key.size()), static_cast<uint32_t>(value.size())},
         &leaf.elements);
  leaf.data += key;
  leaf.data += value;
}

void Writer::AddToBranch(size_t level, std::string_view key, PageId page) {
  Node& branch = Count(level, key, sizeof(BranchElement) + key.size());
  if (!keeps_pages_) return;
  Append(BranchElement{static_cast<uint32_t>(branch.data.size()), static_cast<uint32_t>(key.size()),
                       page},
         &branch.elements);
  branch.data += key;
}

void Writer::MakeRoom(size_t level, size_t bytes) {
  if (level == path_.size()) path_.emplace_back();
  if (path_[level].count < kLeastElements || path_[level].bytes + bytes <= kPageBytes) return;
  MakeRoom(level + 1, sizeof(BranchElement) + path_[level].first_key.size());
  Close(level);
}

Writer::Node& Writer::Count(size_t level, std::string_view key, size_t bytes) {
  Node& node = path_[level];
  if (node.count == 0) node.first_key = key;
  ++node.count;
  node.bytes += bytes;
  return node;
}

void Writer::Close(size_t level) { AddToBranch(level + 1, path_[level].first_key, Write(level)); }

PageId Writer::Write(size_t level) {
  Node& node = path_[level];
  const size_t pages = (node.bytes + kPageBytes - 1) / kPageBytes;
  const PageId id = end_;
  end_ += pages;
  if (keeps_pages_) {
    if (level == 0) {
      FixPositions<LeafElement>(&node.elements);
    } else {
      FixPositions<BranchElement>(&node.elements);
    }
    const size_t page_end = pages_.size() + pages * kPageBytes;
    Append(PageHeader{id, level == 0 ? kLeafPage : kBranchPage, static_cast<uint16_t>(node.count),
                      static_cast<uint32_t>(pages - 1)},
           &pages_);
    pages_ += node.elements;
    pages_ += node.data;
    pages_.resize(page_end);
  }
  node.count = 0;
  node.bytes = sizeof(PageHeader);
  node.elements.clear();
  node.data.clear();
  return id;
}

PageId Writer::EndTree() {
  if (path_.empty()) path_.emplace_back();  // an empty bucket is an empty leaf
  // bbolt panics at a branch with one child. Each open branch has at least one, and now takes its
  // last even if it is full. It then overflows into another page, as bbolt's own branches may.
  for (size_t level = 0; level + 1 < path_.size(); ++level) Close(level);
  const PageId root = Write(path_.size() - 1);
  path_.clear();
  return root;
}

}  // namespace cairn::bolt
