// The file format of bbolt, the database in which etcd keeps its state.
//
// A file is a sequence of pages. Pages 0 and 1 are meta pages; the valid one with the higher
// transaction number counts. It names the root page of the outermost bucket, whose elements are the
// other buckets. Each bucket is a B+ tree of its own, in the byte order of its keys.
//
//     page            header, elements, then the keys and values that the elements point to
//     larger content  the page goes on in the next `overflow` pages, which have no header
//     inline bucket   a small bucket has root 0; its only page follows the Bucket in the value
//
// All numbers are as a little-endian machine holds them. Positions count from the start of the
// element that holds them.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>

namespace cairn::bolt {

static_assert(std::endian::native == std::endian::little, "pages are read and written as they are");

using PageId = uint64_t;

// Of files that are written here. The system that made a file decides, so others are possible.
inline constexpr size_t kPageBytes = 4096;

inline constexpr uint32_t kMagic = 0xed0cdaed;
inline constexpr uint32_t kVersion = 2;

// PageHeader::flags; a page has exactly one.
inline constexpr uint16_t kBranchPage = 0x01;
inline constexpr uint16_t kLeafPage = 0x02;
inline constexpr uint16_t kMetaPage = 0x04;
inline constexpr uint16_t kFreelistPage = 0x10;

// LeafElement::flags: the value is a Bucket.
inline constexpr uint32_t kBucketElement = 0x01;

struct PageHeader {
  PageId id;
  uint16_t flags;
  // Elements of a branch or leaf. Page ids in a list of free pages; 0xffff: the first id is the
  // count instead.
  uint16_t count;
  uint32_t overflow;
};

// The key is the first one below `page`.
struct BranchElement {
  uint32_t position;
  uint32_t key_size;
  PageId page;
};

// The value follows the key.
struct LeafElement {
  uint32_t flags;
  uint32_t position;
  uint32_t key_size;
  uint32_t value_size;
};

struct Bucket {
  PageId root;
  uint64_t sequence;
};

// Follows the header of a meta page.
struct Meta {
  uint32_t magic;
  uint32_t version;
  uint32_t page_size;
  uint32_t flags;
  Bucket root;
  PageId freelist;
  PageId end;  // the number of pages in use
  uint64_t transaction;
  uint64_t checksum;  // MetaChecksum
};

static_assert(sizeof(PageHeader) == 16 && sizeof(BranchElement) == 16 && sizeof(LeafElement) == 16);
static_assert(sizeof(Bucket) == 16 && sizeof(Meta) == 64);

// FNV-1a over all fields before `checksum`.
uint64_t MetaChecksum(const Meta& meta);

}  // namespace cairn::bolt
