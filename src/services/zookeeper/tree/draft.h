// Draft: the nodes that one request has looked at, as it would leave them. The store cannot take a
// change back, and the operations of a multi build on each other. So they change the draft, which
// is written only when all of them have passed.
//
// It copies no data, and reuses its entries. A plain request therefore allocates nothing.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/services/zookeeper/tree/record_txn.h"
#include "src/services/zookeeper/tree/records.h"

namespace cairn::zookeeper {

class Draft {
 public:
  class Entry {
   public:
    const std::string& path() const { return path_; }
    bool exists() const { return exists_; }
    const Node& node() const { return node_; }
    std::string_view acl() const { return acl_; }

    // SetData must follow.
    void Create(const Node& node, std::string_view acl);
    void Delete();
    Node& ChangeNode();
    Counters& ChangeCounters();
    void SetAcl(std::string_view acl);
    // The bytes must stay until the draft is written.
    void SetData(Data data);
    void SetOwnData(std::string data) { SetData(own_data_ = std::move(data)); }

   private:
    friend class Draft;
    struct Parts {
      bool node = false, counters = false, swept = false, data = false;
    };

    std::string path_;
    bool exists_ = false;
    Node node_;
    std::string acl_;
    Data data_;  // if it has changed
    std::string own_data_;
    Parts stored_, changed_;
  };

  explicit Draft(RecordTxn& txn) : txn_(txn) {}

  // Also for a node that does not exist. The entry is valid until the draft is written or cleared.
  Entry& Load(std::string_view path);
  std::string DataOf(const Entry& entry);
  // The size of the paths and ACLs that were loaded.
  size_t bytes() const { return bytes_; }

  // Writes a few entries. False: all are written, and the draft is empty again.
  bool WriteSome();
  void Clear();

 private:
  Entry* Find(std::string_view path);
  void Read(Entry& entry);
  void WriteNode(const Entry& entry);
  void WriteEntry(const Entry& entry);

  RecordTxn& txn_;
  std::vector<std::unique_ptr<Entry>> entries_;  // the first used_ ones count
  size_t used_ = 0, written_ = 0, bytes_ = 0;
  absl::flat_hash_map<std::string_view, Entry*> index_;  // of all but the first few
  std::string key_, value_;
};

}  // namespace cairn::zookeeper
