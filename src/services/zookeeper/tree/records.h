// The keys and values in which the store holds the tree.
// docs/reference/formats/records.md#zookeeper is the specification.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/services/zookeeper/wire/protocol.h"
#include "src/store/mvcc/store.h"

namespace cairn::zookeeper {

// They have a record of their own. Otherwise each child would write its parent's data again.
struct Counters {
  uint32_t created = 0;  // children, ever: the next sequence number
  uint32_t children = 0;
  int64_t pzxid = 0;
};

// All about a node except its ACL and its data.
struct Node {
  int64_t czxid = 0, mzxid = 0;
  int64_t ctime = 0, mtime = 0;
  uint32_t version = 0, aversion = 0;  // unsigned, because they wrap around
  uint32_t data_length = 0;
  int64_t owner = 0;  // the session of an ephemeral node
  // The sweeper deletes it one day. It is a TTL node, or a container if ttl_ms is 0.
  bool swept = false;
  int64_t ttl_ms = 0;
  // Most nodes never have children. The flag saves a search for counters that are not there.
  bool counted = false;
  Counters counters{};

  Stat ToStat() const;
};

struct NodeRecord {
  Node node{};             // without its counters
  std::string_view acl{};  // a vector<ACL>; empty: kOpenAcl
  Data data{};
};

struct SessionRecord {
  uint64_t owner = 0;  // the tag of the only connection that may write
  int32_t timeout_ms = 0;
};

// These replace *key and return it. Text that is not a path gives a key that does not exist.
std::string_view NodeKey(std::string_view path, std::string* key);
std::string_view CountersKey(std::string_view path, std::string* key);
std::string_view SweptKey(std::string_view path, std::string* key);
std::string_view SessionKey(int64_t session, std::string* key);

// Not for the root.
std::string PathOfNodeKey(std::string_view key);
inline constexpr mvcc::KeyRange kSweptKeys{"t", "u"};
inline std::string_view PathOfSweptKey(std::string_view key) { return key.substr(1); }

struct KeySpan {
  std::string from, to;
  mvcc::KeyRange range() const { return {from, to}; }
};
// Each key is `from` and the name of a child.
KeySpan ChildKeys(std::string_view path);
// The nodes below `path`, at any depth.
std::array<KeySpan, 2> DescendantKeys(std::string_view path);

// These replace *value and return it.
std::string_view Encode(const NodeRecord& record, std::string* value);
std::string_view Encode(const Counters& counters, std::string* value);
std::string_view Encode(const SessionRecord& session, std::string* value);

// False: the record is damaged.
bool Decode(const mvcc::KeyValue& stored, NodeRecord* record);
bool Decode(const mvcc::KeyValue& stored, Counters* counters);
bool Decode(const mvcc::KeyValue& stored, SessionRecord* session);

Status DamagedRecord();

}  // namespace cairn::zookeeper
