#include "src/services/zookeeper/tree/draft.h"

#include <algorithm>

namespace cairn::zookeeper {
namespace {

constexpr size_t kFewEntries = 4;
constexpr size_t kKeptEntries = 32;

}  // namespace

void Draft::Entry::Create(const Node& node, std::string_view acl) {
  exists_ = true;
  node_ = node;
  SetAcl(acl);
}

void Draft::Entry::Delete() {
  exists_ = false;
  ChangeNode() = {};
}

Node& Draft::Entry::ChangeNode() {
  changed_.node = true;
  return node_;
}

Counters& Draft::Entry::ChangeCounters() {
  if (!node_.counted) {
    ChangeNode().counted = true;
    node_.counters.pzxid = node_.czxid;
  }
  changed_.counters = true;
  return node_.counters;
}

void Draft::Entry::SetAcl(std::string_view acl) {
  changed_.node = true;
  acl_ = acl;
}

void Draft::Entry::SetData(Data data) {
  changed_.data = true;
  data_ = data;
  ChangeNode().data_length = data ? static_cast<uint32_t>(data->size()) : 0;
}

Draft::Entry* Draft::Find(std::string_view path) {
  for (size_t i = 0; i < std::min(used_, kFewEntries); ++i) {
    if (entries_[i]->path_ == path) return entries_[i].get();
  }
  if (index_.empty()) return nullptr;
  const auto found = index_.find(path);
  return found == index_.end() ? nullptr : found->second;
}

Draft::Entry& Draft::Load(std::string_view path) {
  if (Entry* known = Find(path)) {
    txn_.AddWork(known->acl_.size());
    return *known;
  }
  if (used_ == entries_.size()) entries_.push_back(std::make_unique<Entry>());
  Entry& entry = *entries_[used_++];
  entry.path_ = path;
  if (used_ > kFewEntries) index_.emplace(entry.path_, &entry);
  Read(entry);
  bytes_ += path.size() + entry.acl_.size();
  return entry;
}

void Draft::Read(Entry& entry) {
  entry.node_ = {};
  entry.acl_.clear();
  entry.exists_ = txn_.Get<NodeRecord>(NodeKey(entry.path_, &key_), [&](const NodeRecord& record) {
    entry.node_ = record.node;
    if (!record.acl.empty()) entry.acl_ = record.acl;
  });
  entry.stored_ = {
      .node = entry.exists_, .counters = entry.node_.counted, .swept = entry.node_.swept};
  entry.changed_ = {};
  if (!entry.node_.counted) return;
  const auto take = [&](const Counters& counters) { entry.node_.counters = counters; };
  if (!txn_.Get<Counters>(CountersKey(entry.path_, &key_), take)) txn_.Note(DamagedRecord());
}

std::string Draft::DataOf(const Entry& entry) {
  std::string data;
  if (!entry.exists_) return data;
  txn_.AddWork(entry.node_.data_length);
  if (entry.changed_.data) return std::string(entry.data_.value_or(""));
  txn_.Get<NodeRecord>(NodeKey(entry.path_, &key_),
                       [&](const NodeRecord& record) { data = record.data.value_or(""); });
  return data;
}

bool Draft::WriteSome() {
  for (size_t n = 0; n < kFewEntries && written_ < used_; ++n) WriteEntry(*entries_[written_++]);
  if (written_ < used_) return true;
  Clear();
  return false;
}

void Draft::WriteEntry(const Entry& entry) {
  const Node& node = entry.node_;
  if (entry.exists_ && entry.changed_.node) WriteNode(entry);
  if (!entry.exists_ && entry.stored_.node) txn_.Delete(NodeKey(entry.path_, &key_));

  if (node.counted && entry.changed_.counters) {
    txn_.PutDeferred(CountersKey(entry.path_, &key_), entry.stored_.counters,
                     Encode(node.counters, &value_));
  }
  if (!node.counted && entry.stored_.counters) txn_.Delete(CountersKey(entry.path_, &key_));

  if (node.swept && !entry.stored_.swept) {
    txn_.Put(SweptKey(entry.path_, &key_), /*exists=*/false, "");
  }
  if (!node.swept && entry.stored_.swept) txn_.Delete(SweptKey(entry.path_, &key_));
}

void Draft::WriteNode(const Entry& entry) {
  const auto encode = [&](Data data) {
    Encode(NodeRecord{entry.node_, entry.acl_, data}, &value_);
  };
  NodeKey(entry.path_, &key_);
  if (entry.changed_.data) {
    encode(entry.data_);
  } else if (!txn_.Get<NodeRecord>(key_, [&](const NodeRecord& old) { encode(old.data); })) {
    txn_.Note(DamagedRecord());
  }
  txn_.Put(key_, entry.stored_.node, value_, entry.node_.owner);
}

void Draft::Clear() {
  if (!index_.empty()) index_.clear();
  if (entries_.size() > kKeptEntries) entries_.resize(kKeptEntries);
  used_ = written_ = bytes_ = 0;
}

}  // namespace cairn::zookeeper
