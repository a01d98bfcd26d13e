// LinearTable: a hash table of numbers, which name objects of a Slab. It grows and shrinks by one
// bucket at a time (linear hashing, Litwin 1980), so no insertion pays for all others. The chains
// run through the objects themselves. So an entry takes only two to four bytes here.
//
// `Access` is what the owner passes to each call:
//
//   uint64_t Hash(uint32_t object);    // seeded; does not change while the object is in the table
//   uint32_t& Link(uint32_t object);   // the object's field for the chain
#pragma once

#include <bit>
#include <cstdint>
#include <vector>

#include "src/base/check.h"
#include "src/store/mvcc/watch/slab.h"

namespace cairn::mvcc {

template <class Access>
class LinearTable {
 public:
  size_t size() const { return size_; }

  // The object with that hash for which `equal` is true, or kNone.
  template <class Equal>
  uint32_t Find(const Access& access, uint64_t hash, Equal equal) const {
    if (buckets_.empty()) return kNone;
    uint32_t at = buckets_[BucketOf(hash)];
    while (at != kNone && !equal(at)) at = access.Link(at);
    return at;
  }

  // The object must not be in the table.
  void Insert(const Access& access, uint32_t object) {
    if (buckets_.empty()) buckets_.push_back(kNone);
    Push(access, BucketOf(access.Hash(object)), object);
    if (++size_ > kMostPerBucket * buckets_.size()) Split(access);
  }

  // The object must be in the table.
  void Erase(const Access& access, uint32_t object) {
    uint32_t* at = &buckets_[BucketOf(access.Hash(object))];
    while (*at != object) {
      CHECK(*at != kNone, "the object is in the table");
      at = &access.Link(*at);
    }
    *at = access.Link(object);
    --size_;
    if (size_ < buckets_.size() && buckets_.size() > 1) Merge(access);
  }

  // For a walk over all objects, bucket by bucket. If objects are inserted or erased between two
  // buckets, the walk may see an object twice or not at all.
  size_t buckets() const { return buckets_.size(); }
  uint32_t First(size_t bucket) const { return buckets_[bucket]; }

 private:
  static constexpr size_t kMostPerBucket = 2;

  size_t BucketOf(uint64_t hash) const {
    const size_t n = buckets_.size();
    const size_t low = std::bit_floor(n);
    const size_t wide = hash & (2 * low - 1);
    return wide < n ? wide : hash & (low - 1);
  }
  void Push(const Access& access, size_t bucket, uint32_t object) {
    access.Link(object) = buckets_[bucket];
    buckets_[bucket] = object;
  }
  void Split(const Access& access) {
    const size_t from = buckets_.size() - std::bit_floor(buckets_.size());
    uint32_t at = buckets_[from];
    buckets_[from] = kNone;
    buckets_.push_back(kNone);
    while (at != kNone) {
      const uint32_t next = access.Link(at);
      Push(access, BucketOf(access.Hash(at)), at);
      at = next;
    }
  }
  void Merge(const Access& access) {
    uint32_t at = buckets_.back();
    buckets_.pop_back();
    const size_t to = buckets_.size() - std::bit_floor(buckets_.size());
    while (at != kNone) {
      const uint32_t next = access.Link(at);
      Push(access, to, at);
      at = next;
    }
    if (buckets_.capacity() > 64 && buckets_.size() < buckets_.capacity() / 4) {
      buckets_.shrink_to_fit();
    }
  }

  std::vector<uint32_t> buckets_;
  size_t size_ = 0;
};

}  // namespace cairn::mvcc
