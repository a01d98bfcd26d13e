#include "src/services/etcd/bolt/reader.h"

#include <bit>
#include <cstring>
#include <optional>
#include <utility>

namespace cairn::bolt {
namespace {

// Whoever made the file has chosen the size of its pages, usually that of the machine's memory.
constexpr uint64_t kLeastPageBytes = 1 << 10;
constexpr uint64_t kMostPageBytes = 16 << 20;
// A page with larger content than this is damaged. etcd limits requests to some megabytes.
constexpr uint64_t kMostContentBytes = uint64_t{1} << 30;
// No tree is deeper. Pages that name each other in a circle would be.
constexpr int kMostLevels = 64;

Status Damaged(PageId page, std::string_view what) {
  return {StatusCode::kDataLoss, "page " + std::to_string(page) + " " + std::string(what)};
}

// Copies a struct from `at`, whatever its alignment. The caller has checked that it is there.
template <class T>
T Load(std::string_view bytes, size_t at) {
  T value;
  std::memcpy(&value, bytes.data() + at, sizeof value);
  return value;
}

// The meta page at `offset`. No value: it is damaged, or there is none.
Result<std::optional<Meta>> ReadMeta(env::File& file, uint64_t offset) {
  const Result<std::string> bytes = env::ReadUpTo(file, offset, sizeof(PageHeader) + sizeof(Meta));
  if (!bytes.ok()) return bytes.status();
  if (bytes->size() < sizeof(PageHeader) + sizeof(Meta)) return std::optional<Meta>();
  const Meta meta = Load<Meta>(*bytes, sizeof(PageHeader));
  const bool sound = meta.magic == kMagic && meta.version == kVersion &&
                     meta.checksum == MetaChecksum(meta) && std::has_single_bit(meta.page_size) &&
                     meta.page_size >= kLeastPageBytes && meta.page_size <= kMostPageBytes;
  return sound ? std::optional(meta) : std::nullopt;
}

// The meta page that counts. The second one is at the end of the first, so a damaged first one
// hides where that is.
Result<std::optional<Meta>> FindMeta(env::File& file) {
  const auto first = ReadMeta(file, 0);
  if (!first.ok()) return first;
  if (*first) {
    const auto second = ReadMeta(file, (*first)->page_size);
    if (!second.ok()) return second;
    return *second && (*second)->transaction > (*first)->transaction ? second : first;
  }
  for (uint64_t offset = kLeastPageBytes; offset <= kMostPageBytes; offset *= 2) {
    const auto second = ReadMeta(file, offset);
    if (!second.ok()) return second;
    if (*second && (*second)->page_size == offset) return second;
  }
  return std::optional<Meta>();
}

}  // namespace

// One visit of a tree.
class Reader::Walk {
 public:
  Walk(const Reader& reader, ElementVisitor visit, std::string_view from = {})
      : reader_(reader), visit_(visit), from_(from), unused_pages_(reader.meta_.end) {}

  Status Tree(PageId root) { return Page(root, 0); }
  // `bytes`: the page of an inline bucket, which has no id.
  Status InlineTree(std::string_view bytes) {
    if (bytes.size() < sizeof(PageHeader)) return Damaged(0, "of an inline bucket is cut");
    return Content(0, bytes, 0);
  }

 private:
  Status Page(PageId id, int level) {
    if (level == kMostLevels) return Damaged(id, "is part of a circle");
    const Result<std::string> bytes = reader_.ReadPage(id);
    if (!bytes.ok()) return bytes.status();
    // Otherwise a small file whose pages overlap could take any amount of time and memory.
    const uint64_t pages = bytes->size() / reader_.meta_.page_size;
    if (pages > unused_pages_) return Damaged(id, "overlaps other pages");
    unused_pages_ -= pages;
    return Content(id, *bytes, level);
  }

  Status Content(PageId id, std::string_view bytes, int level) {
    const auto header = Load<PageHeader>(bytes, 0);
    const bool branch = header.flags == kBranchPage;
    if (!branch && header.flags != kLeafPage) return Damaged(id, "is neither branch nor leaf");
    // Only an empty bucket has an empty page. This also bounds the visit: each page shows a key
    // that is above all others so far.
    if (header.count == 0 && (branch || level > 0)) return Damaged(id, "is empty");
    static_assert(sizeof(BranchElement) == sizeof(LeafElement));
    const size_t elements_end = sizeof header + header.count * sizeof(LeafElement);
    if (elements_end > bytes.size()) return Damaged(id, "has too many elements");
    for (size_t at = sizeof header; at < elements_end; at += sizeof(LeafElement)) {
      const size_t next = at + sizeof(BranchElement);
      if (branch && next < elements_end && BeginsBeforeFrom(bytes, next)) continue;
      if (Status s = branch ? Below(id, bytes, at, level) : Leaf(id, bytes, at, elements_end);
          !s.ok()) {
        return s;
      }
    }
    return OkStatus();
  }

  // A branch element has the first key of the page below it.
  bool BeginsBeforeFrom(std::string_view bytes, size_t at) const {
    const auto element = Load<BranchElement>(bytes, at);
    const uint64_t begin = uint64_t{at} + element.position;
    return begin <= bytes.size() && bytes.substr(begin, element.key_size) < from_;
  }

  Status Below(PageId id, std::string_view bytes, size_t at, int level) {
    const auto element = Load<BranchElement>(bytes, at);
    if (element.page == id) return Damaged(id, "names itself");
    return Page(element.page, level + 1);
  }

  Status Leaf(PageId id, std::string_view bytes, size_t at, size_t elements_end) {
    const auto element = Load<LeafElement>(bytes, at);
    const uint64_t begin = uint64_t{at} + element.position;
    const uint64_t size = uint64_t{element.key_size} + element.value_size;
    if (begin < elements_end || begin + size > bytes.size()) {
      return Damaged(id, "has an element that lies outside");
    }
    const std::string_view key = bytes.substr(begin, element.key_size);
    if (key <= last_key_) return Damaged(id, "has keys that are not in order");
    last_key_ = key;
    if (key < from_) return OkStatus();
    return visit_({key, bytes.substr(begin + element.key_size, element.value_size),
                   (element.flags & kBucketElement) != 0});
  }

  const Reader& reader_;
  const ElementVisitor visit_;
  const std::string_view from_;
  std::string last_key_;   // no key is empty
  uint64_t unused_pages_;  // of the whole file; a tree uses each page once
};

Result<Reader> Reader::Open(env::File& file, uint64_t bytes) {
  const auto meta = FindMeta(file);
  if (!meta.ok()) return meta.status();
  if (!*meta) return Status(StatusCode::kInvalidArgument, "it does not begin like a database");
  const uint64_t pages = bytes / (*meta)->page_size;
  if ((*meta)->end > pages) {
    return Status(StatusCode::kDataLoss, "its end is missing: it has " + std::to_string(pages) +
                                             " of " + std::to_string((*meta)->end) + " pages");
  }
  return Reader(file, **meta);
}

Result<std::string> Reader::ReadPage(PageId id) const {
  if (id < 2 || id >= meta_.end) return Damaged(id, "is named, but does not exist");
  const uint64_t offset = id * meta_.page_size;
  Result<std::string> bytes = env::ReadUpTo(*file_, offset, meta_.page_size);
  if (!bytes.ok()) return bytes;
  if (bytes->size() < meta_.page_size) return Damaged(id, "is cut");
  const auto header = Load<PageHeader>(*bytes, 0);
  if (header.id != id) return Damaged(id, "is overwritten");
  if (header.overflow == 0) return bytes;
  const uint64_t size = (uint64_t{header.overflow} + 1) * meta_.page_size;
  if (header.overflow >= meta_.end - id || size > kMostContentBytes) {
    return Damaged(id, "is longer than possible");
  }
  bytes = env::ReadUpTo(*file_, offset, size);
  if (bytes.ok() && bytes->size() < size) return Damaged(id, "is cut");
  return bytes;
}

Result<bool> Reader::Visit(std::string_view bucket, Visitor visit, std::string_view from) const {
  std::optional<std::string> found;
  const auto compare = [&](const Element& element) {
    if (element.is_bucket && element.key == bucket) found = element.value;
    return OkStatus();
  };
  if (Status s = Walk(*this, compare).Tree(meta_.root.root); !s.ok()) return s;
  if (!found) return false;
  if (found->size() < sizeof(Bucket)) return Damaged(meta_.root.root, "has a bucket that is cut");
  const auto place = Load<Bucket>(*found, 0);
  const auto visit_record = [&](const Element& element) {
    if (!element.is_bucket) return visit(element.key, element.value);
    return Damaged(place.root, "has a bucket within a bucket");
  };
  Walk walk(*this, visit_record, from);
  const Status visited = place.root != 0
                             ? walk.Tree(place.root)
                             : walk.InlineTree(std::string_view(*found).substr(sizeof place));
  if (!visited.ok()) return visited;
  return true;
}

}  // namespace cairn::bolt
