// NodeRecords: the machines and their disks, parsed, and indexed by disk. It is a value. A copy
// shares all records with its original, until one of the two changes a machine.
#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <vector>

#include "proto/cairn/ledger.pb.h"

namespace cairn::objects {

// A disk's `unread_from` before any of its copies is read.
inline constexpr uint64_t kWhollyUnread = 1;

// Both are null if there is no such disk.
struct FoundDisk {
  const pb::NodeRecord* node = nullptr;
  const pb::DiskRecord* disk = nullptr;

  bool up() const { return disk != nullptr && disk->state() == pb::DiskRecord::UP; }
  // It is up, and has shown its files since.
  bool surveyed() const { return up() && disk->surveyed() == disk->turn(); }
};

class NodeRecords {
 public:
  class const_iterator {
   public:
    using iterator_category = std::forward_iterator_tag;
    using value_type = pb::NodeRecord;
    using difference_type = ptrdiff_t;
    using pointer = const pb::NodeRecord*;
    using reference = const pb::NodeRecord&;

    const_iterator() = default;
    explicit const_iterator(const std::shared_ptr<pb::NodeRecord>* at) : at_(at) {}
    reference operator*() const { return **at_; }
    pointer operator->() const { return at_->get(); }
    const_iterator& operator++() { return *this = const_iterator(at_ + 1); }
    const_iterator operator++(int) { return const_iterator(at_++); }
    friend bool operator==(const_iterator, const_iterator) = default;

   private:
    const std::shared_ptr<pb::NodeRecord>* at_ = nullptr;
  };

  NodeRecords() : NodeRecords(std::vector<pb::NodeRecord>()) {}
  // They are sorted by name.
  explicit NodeRecords(std::vector<pb::NodeRecord> nodes);

  const_iterator begin() const { return const_iterator(nodes_->data()); }
  const_iterator end() const { return const_iterator(nodes_->data() + size()); }
  size_t size() const { return nodes_->size(); }
  bool empty() const { return nodes_->empty(); }
  const pb::NodeRecord& operator[](size_t i) const { return *nodes_->at(i); }
  const pb::NodeRecord& front() const { return (*this)[0]; }
  FoundDisk Find(uint64_t disk) const;

  // Null: there is no such disk. Its id must stay. For other changes, make a new value.
  pb::DiskRecord* Change(uint64_t disk);

 private:
  struct Index;

  std::shared_ptr<std::vector<std::shared_ptr<pb::NodeRecord>>> nodes_;
  std::shared_ptr<const Index> index_;
};

inline FoundDisk FindDisk(const NodeRecords& nodes, uint64_t disk) { return nodes.Find(disk); }

}  // namespace cairn::objects
