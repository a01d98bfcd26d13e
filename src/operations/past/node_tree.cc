// ZooKeeper's tree. A user has no identity here that an ACL could name, as in the console.
#include <utility>

#include "src/base/checksum.h"
#include "src/operations/past/tree.h"
#include "src/services/zookeeper/tree/acl.h"
#include "src/services/zookeeper/tree/path.h"
#include "src/services/zookeeper/tree/records.h"

namespace cairn::past {
namespace {

// The result refers to `record`.
Result<zookeeper::NodeRecord> NodeIn(const Record& record) {
  zookeeper::NodeRecord node;
  if (zookeeper::Decode({.key = record.key, .value = record.value}, &node)) return node;
  return zookeeper::DamagedRecord();
}

class SavedNodes final : public Tree {
 public:
  explicit SavedNodes(TreeParts parts)
      : parts_(std::move(parts)),
        path_(parts_.name.path.empty() ? zookeeper::kRootPath
                                       : std::string_view(parts_.name.path)) {}

  Result<std::optional<Item>> Find() override {
    const Result<std::optional<Record>> record = Own();
    if (!record.ok()) return record.status();
    if (!*record) return std::optional<Item>();
    const Result<Item> item = ItemOf(**record, path_);
    if (!item.ok()) return item.status();
    return std::optional(*item);
  }

  Result<ItemPage> List(const std::string& from) override {
    const Result<std::optional<Record>> own = Own();
    if (!own.ok() || !*own) return own.ok() ? Absent(parts_.name) : own.status();
    const zookeeper::KeySpan all = zookeeper::ChildKeys(path_);
    const Result<RecordPage> records = parts_.then->Page(all.from + from, all.to, kPageItems);
    if (!records.ok()) return records.status();
    ItemPage page;
    if (records->rest) page.next = records->rest->substr(all.from.size());
    for (const Record& record : records->records) {
      Result<Item> item = ItemOf(record, zookeeper::PathOfNodeKey(record.key));
      if (!item.ok()) return item.status();
      item->name = record.key.substr(all.from.size());
      page.items.push_back(*std::move(item));
    }
    return page;
  }

  Result<ItemBytes> Read(uint64_t offset) override {
    const Result<std::optional<Record>> own = Own();
    if (!own.ok() || !*own) return own.ok() ? Absent(parts_.name) : own.status();
    const Result<zookeeper::NodeRecord> node = NodeIn(**own);
    if (!node.ok()) return node.status();
    const std::string_view data = node->data.value_or("");
    const size_t begin = std::min<uint64_t>(offset, data.size());
    return ItemBytes{StampOf(node->node), 0, std::string(data.substr(begin, kPageBytes))};
  }

 private:
  // A hash of the data would tell of a child that its ACL hides.
  static uint64_t StampOf(const zookeeper::Node& node) {
    return Checksum(codec::Encode(node.czxid, node.mzxid)) | 1;
  }

  // The node's ACL must allow it, both then and today.
  Result<std::optional<Record>> Own() const {
    std::string key;
    zookeeper::NodeKey(path_, &key);
    Result<std::optional<Record>> then = parts_.then->Get(key);
    if (!then.ok() || parts_.today == nullptr) return then;
    Result<std::optional<Record>> today = parts_.today->Get(key);
    if (!today.ok()) return today;
    for (const std::optional<Record>* const record : {&*today, &*then}) {
      if (!*record) continue;
      const Result<zookeeper::NodeRecord> node = NodeIn(**record);
      if (!node.ok()) return node.status();
      if (!zookeeper::Permits(node->acl, {}, zookeeper::kMayRead))
        return Forbidden(parts_.name, "its ACL lacks world:anyone");
    }
    return then;
  }

  Result<Item> ItemOf(const Record& record, std::string_view path) const {
    const Result<zookeeper::NodeRecord> node = NodeIn(record);
    if (!node.ok()) return node.status();
    Item item{.has_bytes = true,
              .size = node->node.data_length,
              .changed_ns = node->node.mtime * 1'000'000,
              .stamp = StampOf(node->node)};
    if (!node->node.counted && path != zookeeper::kRootPath) return item;
    const zookeeper::KeySpan children = zookeeper::ChildKeys(path);
    const Result<RecordPage> first = parts_.then->Page(children.from, children.to, 1);
    if (!first.ok()) return first.status();
    item.is_folder = !first->records.empty();
    return item;
  }

  const TreeParts parts_;
  const std::string path_;
};

}  // namespace

std::unique_ptr<Tree> NodeTree(TreeParts parts) {
  return std::make_unique<SavedNodes>(std::move(parts));
}

}  // namespace cairn::past
