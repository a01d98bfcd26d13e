// ChildLists: a cache with the names of the children of recently listed nodes. It follows each
// entry, so a list is always as of the last whole one.
//
// Locks and queues list a parent whose children come and go. A scan of the store would step over
// every child that was deleted since the last flush.
#pragma once

#include <absl/container/btree_set.h>
#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <list>
#include <string>
#include <string_view>

#include "src/services/zookeeper/tree/changes.h"
#include "src/services/zookeeper/wire/jute.h"

namespace cairn::zookeeper {

class ChildLists {
 public:
  struct Limits {
    size_t bytes = 16 << 20;
    size_t list_bytes = 512 << 10;  // a list is written without a pause
  };
  // Identifies a list that waits for a scan. It may be dropped meanwhile.
  struct Ticket {
    std::string path{};
    uint64_t number = 0;  // 0: no list waits
  };

  explicit ChildLists(Limits limits) : limits_(limits) {}

  // Writes the names as a vector<string>. False: they are not known.
  bool MaybeWrite(std::string_view path, JuteWriter to);
  // A scan of these `count` children begins now. Their changes are noted from here on.
  Ticket Expect(std::string_view path, size_t count);
  // `names` is the vector<string> that this scan has found.
  void Fill(const Ticket& ticket, std::string_view names);
  void Follow(const Change& change);

  bool empty() const { return lists_.empty(); }
  size_t bytes() const { return bytes_; }

 private:
  using Names = absl::btree_set<std::string>;
  struct List {
    Ticket ticket;
    bool filled = false;
    Names names{};    // until it is filled: only those that were created since Expect
    Names deleted{};  // since Expect; empty once it is filled
    size_t bytes = 0;
  };
  using Place = std::list<List>::iterator;

  // Sets the size of a list. This may drop any list, also this one.
  void Resize(Place list, size_t bytes);
  void Drop(Place list);

  const Limits limits_;
  std::list<List> lists_;  // the most recently read one first
  absl::flat_hash_map<std::string_view, Place> by_path_;
  size_t bytes_ = 0;
  uint64_t last_ticket_ = 0;
};

}  // namespace cairn::zookeeper
