#include "src/services/zookeeper/api/watch_table.h"

#include <iterator>

#include "src/services/zookeeper/tree/path.h"

namespace cairn::zookeeper {
namespace {

constexpr size_t kBytesOfAWatch = 160;  // without its path
constexpr size_t kReapedAtOnce = 256;

}  // namespace

void WriteEvent(JuteWriter w, EventType type, int64_t zxid, std::string_view path) {
  const size_t frame = w.BeginFrame();
  w.Int(kEventXid);
  w.Long(zxid);
  w.Int(static_cast<int32_t>(Error::kOk));
  w.Int(static_cast<int32_t>(type));
  w.Int(kStateConnected);
  w.String(path);
  w.EndFrame(frame);
}

WatchTable::Set::~Set() {
  if (owner_->places.empty()) return;
  owner_->watcher = nullptr;
  table_.gone_.push_back(std::move(owner_));
  table_.Begin();
}

bool WatchTable::RunSlice() {
  Reap(kReapedAtOnce);
  return !gone_.empty();
}

void WatchTable::Set::Add(WatchKind kind, std::string_view path) {
  // So the table cannot grow while it holds watches for which nobody is charged.
  table_.Reap(2 + path.size() / kBytesOfAWatch);
  Map& map = table_.MapOf(kind);
  const auto [at, added] = map.try_emplace(Key(path, owner_->number));
  if (!added) return;
  if (owner_->places.empty()) ++table_.owners_;
  if (!SharesPath(map, at)) ++table_.paths_;
  ++table_.watches_;
  owner_->bytes += kBytesOfAWatch + path.size();
  at->second = {owner_.get(), owner_->places.emplace(owner_->places.end(), kind, at->first.first)};
}

bool WatchTable::Set::Has(WatchKind kind, std::string_view path) const {
  return table_.MapOf(kind).contains(KeyView(path, owner_->number));
}

bool WatchTable::Set::Remove(WatchKind kind, std::string_view path) {
  Map& map = table_.MapOf(kind);
  const auto at = map.find(KeyView(path, owner_->number));
  if (at == map.end()) return false;
  table_.Erase(map, at);
  return true;
}

bool WatchTable::SharesPath(const Map& map, Map::const_iterator at) {
  const std::string& path = at->first.first;
  return (at != map.begin() && std::prev(at)->first.first == path) ||
         (std::next(at) != map.end() && std::next(at)->first.first == path);
}

WatchTable::Map::iterator WatchTable::Erase(Map& map, Map::iterator at) {
  Owner& owner = *at->second.owner;
  owner.places.erase(at->second.place);
  owner.bytes -= kBytesOfAWatch + at->first.first.size();
  if (owner.places.empty()) --owners_;
  if (!SharesPath(map, at)) --paths_;
  --watches_;
  return map.erase(at);
}

void WatchTable::Reap(size_t most) {
  while (!gone_.empty() && most > 0) {
    const Owner& owner = *gone_.front();
    if (owner.places.empty()) {
      gone_.pop_front();
      continue;
    }
    Map& map = MapOf(owner.places.front().first);
    Erase(map, map.find(KeyView(owner.places.front().second, owner.number)));
    --most;
  }
}

void WatchTable::Fire(const Change& change) {
  ++last_change_;
  const bool of_children = change.type == EventType::kChildrenChanged;
  if (!of_children) Tell(WatchKind::kData, change.path, change);
  if (of_children || change.type == EventType::kDeleted) {
    Tell(WatchKind::kChildren, change.path, change);
  }
  Tell(WatchKind::kPersistent, change.path, change);
  if (of_children || MapOf(WatchKind::kRecursive).empty()) return;
  for (std::string_view path = change.path; path != kRootPath; path = ParentOf(path)) {
    Tell(WatchKind::kRecursive, path, change);
  }
  Tell(WatchKind::kRecursive, kRootPath, change);
}

void WatchTable::Tell(WatchKind kind, std::string_view path, const Change& change) {
  const bool once = kind == WatchKind::kData || kind == WatchKind::kChildren;
  Map& map = MapOf(kind);
  auto at = map.lower_bound(KeyView(path, 0));
  while (at != map.end() && at->first.first == path) {
    Owner& owner = *at->second.owner;
    at = once ? Erase(map, at) : std::next(at);
    const bool is_news = std::exchange(owner.told, last_change_) != last_change_;
    if (is_news && owner.watcher != nullptr) owner.watcher->OnEvent(change);
  }
}

void WatchTable::Describe(ServerFacts* facts) const {
  facts->watches = watches_;
  facts->watched_paths = paths_;
  facts->watching_connections = owners_;
}

void WatchTable::Visit(Facts::PathVisitor visit) const {
  for (const Map& map : maps_) {
    for (const auto& [key, watch] : map) {
      const Watcher* watcher = watch.owner->watcher;
      if (watcher != nullptr && !visit(watcher->session(), key.first)) return;
    }
  }
}

}  // namespace cairn::zookeeper
