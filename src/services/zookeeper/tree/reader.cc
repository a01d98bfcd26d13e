#include "src/services/zookeeper/tree/reader.h"

#include <utility>

namespace cairn::zookeeper {

Reader::Found Reader::Read(std::string_view path, How how, Node* node, Visitor visit) {
  NodeKey(path, &key_);
  Found found = Get(how, [&](const mvcc::KeyValue& stored) {
    NodeRecord record;
    if (!Decode(stored, &record)) return false;
    *node = record.node;
    visit(record);
    return true;
  });
  if (found != Found::kYes || !node->counted) return found;
  CountersKey(path, &key_);
  found = Get(how, [&](const mvcc::KeyValue& stored) { return Decode(stored, &node->counters); });
  return found == Found::kNo ? Fail(DamagedRecord()) : found;
}

std::optional<SessionRecord> Reader::Session(int64_t id) {
  SessionKey(id, &key_);
  SessionRecord session;
  const auto decode = [&](const mvcc::KeyValue& stored) { return Decode(stored, &session); };
  if (Get({}, decode) != Found::kYes) return std::nullopt;
  return session;
}

Reader::Found Reader::Get(How how, absl::FunctionRef<bool(const mvcc::KeyValue&)> decode) {
  Found found = Found::kNo;
  const auto visit = [&](const mvcc::KeyValue& stored) {
    found = decode(stored) ? Found::kYes : Fail(DamagedRecord());
  };
  const mvcc::RangeSpec spec{.keys = {key_, {}}, .revision = how.revision};
  if (how.may_wait) {
    const auto read = store_.Range(spec, visit);
    return read.ok() ? found : Fail(read.status());
  }
  const auto read = store_.RangeNow(spec, visit);
  if (!read.ok()) return Fail(read.status());
  return read->has_value() ? found : Found::kOnDisk;
}

Reader::Found Reader::Fail(Status why) {
  failure_ = std::move(why);
  return Found::kFailed;
}

}  // namespace cairn::zookeeper
