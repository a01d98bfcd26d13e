// Changes: what one entry has done to the tree, in the order in which watches must hear of it.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "src/services/zookeeper/wire/protocol.h"

namespace cairn::zookeeper {

struct Change {
  EventType type;
  int64_t zxid;
  std::string_view path;
  std::string_view acl;  // as stored, at the moment of the change
  int64_t added_bytes;   // of data

  int added_nodes() const {
    return type == EventType::kCreated ? 1 : type == EventType::kDeleted ? -1 : 0;
  }
};

class Changes {
 public:
  void Add(const Change& change) {
    items_.push_back({change.type, static_cast<uint32_t>(change.path.size()), paths_.size(),
                      change.zxid, Keep(change.acl), change.added_bytes});
    paths_.append(change.path);
  }
  size_t size() const { return items_.size(); }
  // The views are valid until the next change of this object.
  Change operator[](size_t i) const {
    const Item& item = items_[i];
    return {item.type, item.zxid, std::string_view(paths_).substr(item.path_at, item.path_size),
            item.acl, item.added_bytes};
  }
  // Keeps only the first `count`.
  void Truncate(size_t count) {
    if (count < size()) paths_.resize(items_[count].path_at);
    items_.resize(count);
  }
  void Clear() {
    Truncate(0);
    acls_.clear();
    if (paths_.capacity() <= kKeptPathBytes) return;
    paths_.shrink_to_fit();
    items_.shrink_to_fit();
  }

 private:
  static constexpr size_t kKeptPathBytes = 256 << 10;
  struct Item {
    EventType type;
    uint32_t path_size;
    size_t path_at;
    int64_t zxid;
    std::string_view acl;
    int64_t added_bytes;
  };

  std::string_view Keep(std::string_view acl) {
    if (acl.empty()) return {};
    const auto found = acls_.find(acl);
    return found != acls_.end() ? *found : *acls_.emplace(acl).first;
  }

  std::vector<Item> items_;
  std::string paths_;
  std::set<std::string, std::less<>> acls_;
};

}  // namespace cairn::zookeeper
