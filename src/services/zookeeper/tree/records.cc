#include "src/services/zookeeper/tree/records.h"

#include "src/base/wire.h"
#include "src/services/zookeeper/tree/path.h"

namespace cairn::zookeeper {
namespace {

constexpr uint8_t kNullData = 1, kCounted = 2, kSwept = 4;

std::string_view Prefixed(char kind, std::string_view rest, std::string* key) {
  key->clear();
  key->push_back(kind);
  return key->append(rest);
}

KeySpan KeysAfter(std::string_view path, char next) {
  std::string prefix;
  Prefixed('n', path == kRootPath ? std::string_view() : path, &prefix);
  return {prefix + next, prefix + static_cast<char>(next + 1)};
}

// The second number is rarely far above the first one.
void PutPair(WireWriter& w, int64_t first, int64_t second) {
  w.Varint(static_cast<uint64_t>(first));
  w.Varint(static_cast<uint64_t>(second) - static_cast<uint64_t>(first));
}

void GetPair(WireReader& r, int64_t* first, int64_t* second) {
  const uint64_t base = r.Varint();
  *first = static_cast<int64_t>(base);
  *second = static_cast<int64_t>(base + r.Varint());
}

}  // namespace

Stat Node::ToStat() const {
  return {.czxid = czxid,
          .mzxid = mzxid,
          .ctime = ctime,
          .mtime = mtime,
          .version = static_cast<int32_t>(version),
          .cversion = static_cast<int32_t>(2 * counters.created - counters.children),
          .aversion = static_cast<int32_t>(aversion),
          .ephemeral_owner = owner,
          .data_length = static_cast<int32_t>(data_length),
          .num_children = static_cast<int32_t>(counters.children),
          .pzxid = counted ? counters.pzxid : czxid};
}

std::string_view NodeKey(std::string_view path, std::string* key) {
  if (path == kRootPath) return *key = "r";
  if (!path.starts_with('/')) return *key = "n";
  Prefixed('n', path, key);
  (*key)[1 + path.rfind('/')] = '\0';
  return *key;
}

std::string_view CountersKey(std::string_view path, std::string* key) {
  return Prefixed('c', path, key);
}

std::string_view SweptKey(std::string_view path, std::string* key) {
  return Prefixed('t', path, key);
}

std::string_view SessionKey(int64_t session, std::string* key) {
  Prefixed('s', {}, key);
  JuteWriter(key).Long(session);
  return *key;
}

std::string PathOfNodeKey(std::string_view key) {
  std::string path(key.substr(1));
  path.at(path.find('\0')) = '/';
  return path;
}

KeySpan ChildKeys(std::string_view path) { return KeysAfter(path, '\0'); }

std::array<KeySpan, 2> DescendantKeys(std::string_view path) {
  return {ChildKeys(path), KeysAfter(path, '/')};
}

std::string_view Encode(const NodeRecord& record, std::string* value) {
  const Node& node = record.node;
  value->clear();
  WireWriter w(value);
  w.U8(static_cast<uint8_t>((record.data ? 0 : kNullData) | (node.counted ? kCounted : 0) |
                            (node.swept ? kSwept : 0)));
  PutPair(w, node.czxid, node.mzxid);
  PutPair(w, node.ctime, node.mtime);
  w.Varint(node.version);
  w.Varint(node.aversion);
  if (node.swept) w.Varint(static_cast<uint64_t>(node.ttl_ms));
  w.String(record.acl);
  if (record.data) w.Bytes(*record.data);
  return *value;
}

bool Decode(const mvcc::KeyValue& stored, NodeRecord* record) {
  Node& node = record->node;
  WireReader r(stored.value);
  const uint8_t flags = r.U8();
  node.counted = (flags & kCounted) != 0;
  node.swept = (flags & kSwept) != 0;
  GetPair(r, &node.czxid, &node.mzxid);
  GetPair(r, &node.ctime, &node.mtime);
  node.version = static_cast<uint32_t>(r.Varint());
  node.aversion = static_cast<uint32_t>(r.Varint());
  node.ttl_ms = node.swept ? static_cast<int64_t>(r.Varint()) : 0;
  node.owner = stored.lease;
  record->acl = r.String();
  record->data = (flags & kNullData) != 0 ? Data() : Data(r.rest());
  node.data_length = static_cast<uint32_t>(r.rest().size());
  return r.ok() && flags <= (kNullData | kCounted | kSwept);
}

std::string_view Encode(const Counters& counters, std::string* value) {
  value->clear();
  WireWriter w(value);
  w.Varint(counters.created);
  w.Varint(counters.children);
  w.Varint(static_cast<uint64_t>(counters.pzxid));
  return *value;
}

bool Decode(const mvcc::KeyValue& stored, Counters* counters) {
  WireReader r(stored.value);
  counters->created = static_cast<uint32_t>(r.Varint());
  counters->children = static_cast<uint32_t>(r.Varint());
  counters->pzxid = static_cast<int64_t>(r.Varint());
  return r.done();
}

std::string_view Encode(const SessionRecord& session, std::string* value) {
  value->clear();
  WireWriter w(value);
  w.U64(session.owner);
  w.U32(static_cast<uint32_t>(session.timeout_ms));
  return *value;
}

bool Decode(const mvcc::KeyValue& stored, SessionRecord* session) {
  WireReader r(stored.value);
  session->owner = r.U64();
  session->timeout_ms = static_cast<int32_t>(r.U32());
  return r.done();
}

Status DamagedRecord() {
  return {StatusCode::kDataLoss, "zookeeper: a record of the tree is missing or cannot be decoded"};
}

}  // namespace cairn::zookeeper
