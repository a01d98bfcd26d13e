#include "src/services/etcd/state/watch_event.h"

#include "src/base/proto.h"
#include "src/services/etcd/state/answer.h"

namespace cairn::etcd {

void AppendEvent(const mvcc::Change& change, std::string* to) {
  ProtoWriter(to).Varint(1, change.deleted ? 1 : 0);
  AppendKeyValue(2, change.kv, to);
}

void AppendPrevious(const mvcc::KeyValue& previous, std::string* to) {
  AppendKeyValue(3, previous, to);
}

}  // namespace cairn::etcd
