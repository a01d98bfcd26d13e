#include "src/objects/ledger/nodes.h"

#include <absl/container/flat_hash_map.h>

#include <utility>

namespace cairn::objects {

struct NodeRecords::Index {
  struct Position {
    size_t node = 0;
    int disk = 0;
  };
  absl::flat_hash_map<uint64_t, Position> by_disk;
};

NodeRecords::NodeRecords(std::vector<pb::NodeRecord> nodes)
    : nodes_(std::make_shared<std::vector<std::shared_ptr<pb::NodeRecord>>>()) {
  auto index = std::make_shared<Index>();
  for (pb::NodeRecord& node : nodes) {
    for (int i = 0; i < node.disks_size(); ++i)
      index->by_disk.try_emplace(node.disks(i).id(), Index::Position{nodes_->size(), i});
    nodes_->push_back(std::make_shared<pb::NodeRecord>(std::move(node)));
  }
  index_ = std::move(index);
}

FoundDisk NodeRecords::Find(uint64_t disk) const {
  const auto found = index_->by_disk.find(disk);
  if (found == index_->by_disk.end()) return {};
  const pb::NodeRecord& node = (*this)[found->second.node];
  return {&node, &node.disks(found->second.disk)};
}

pb::DiskRecord* NodeRecords::Change(uint64_t disk) {
  const auto found = index_->by_disk.find(disk);
  if (found == index_->by_disk.end()) return nullptr;
  if (nodes_.use_count() > 1) nodes_ = std::make_shared<decltype(nodes_)::element_type>(*nodes_);
  std::shared_ptr<pb::NodeRecord>& node = (*nodes_)[found->second.node];
  if (node.use_count() > 1) node = std::make_shared<pb::NodeRecord>(*node);
  return node->mutable_disks(found->second.disk);
}

}  // namespace cairn::objects
