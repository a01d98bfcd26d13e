#include "src/services/zookeeper/client/watch_set.h"

namespace cairn::zookeeper {

bool WatchSet::AsksForWatch(const Call& call) {
  const bool read =
      call.op == Op::kExists || call.op == Op::kGetData || call.op == Op::kGetChildren2;
  return read ? call.body.back() != 0 : call.op == Op::kAddWatch;
}

void WatchSet::Answered(const Call& call, Error error) {
  JuteReader reader(call.body);
  const std::string_view path = reader.String();
  if (call.op == Op::kExists && error == Error::kNoNode) paths_[kExist].emplace(path);
  if (error != Error::kOk) return;
  Kind kind = call.op == Op::kGetChildren2 ? kChild : kData;
  if (call.op == Op::kAddWatch) kind = reader.Int() == 0 ? kPersistent : kRecursive;
  paths_[kind].emplace(path);
}

void WatchSet::Fired(EventType type, const std::string& path) {
  if (type == EventType::kDeleted || type == EventType::kChildrenChanged)
    paths_[kChild].erase(path);
  if (type == EventType::kChildrenChanged) return;
  paths_[kData].erase(path);
  paths_[kExist].erase(path);
}

std::optional<Call> WatchSet::Renewal(int64_t zxid) const {
  // Servers before 3.6 know only the first form.
  const bool lasting = !paths_[kPersistent].empty() || !paths_[kRecursive].empty();
  Call call{lasting ? Op::kSetWatches2 : Op::kSetWatches};
  JuteWriter w(&call.body);
  w.Long(zxid);
  size_t count = 0;
  for (const auto& paths : std::span(paths_).first(lasting ? kKinds : kPersistent)) {
    w.Count(paths.size());
    for (const std::string& path : paths) w.String(path);
    count += paths.size();
  }
  return count == 0 ? std::nullopt : std::optional(call);
}

}  // namespace cairn::zookeeper
