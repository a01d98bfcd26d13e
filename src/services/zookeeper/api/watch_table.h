// WatchTable: the watches of this member's connections. It is fed as each entry is applied, so an
// event is in a connection's output before any reply that shows the change.
//
// The maps are trees, because a hash table with millions of watches would stop the loop to grow.
#pragma once

#include <array>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "src/services/frontend/sliced_work.h"
#include "src/services/zookeeper/api/facts.h"
#include "src/services/zookeeper/tree/changes.h"

namespace cairn::zookeeper {

enum class WatchKind : uint8_t { kData, kChildren, kPersistent, kRecursive };

class Watcher {
 public:
  // Runs at most once for each change. It must not change the table.
  virtual void OnEvent(const Change& change) = 0;
  virtual int64_t session() const = 0;

 protected:
  ~Watcher() = default;
};

// Writes a whole frame.
void WriteEvent(JuteWriter w, EventType type, int64_t zxid, std::string_view path);

class WatchTable final : private frontend::SlicedWork {
 private:
  struct Owner;
  using Key = std::pair<std::string, uint64_t>;  // the path, and the number of the owner
  using KeyView = std::pair<std::string_view, uint64_t>;
  struct KeyLess {
    using is_transparent = void;
    bool operator()(KeyView a, KeyView b) const { return a < b; }
  };
  using Places = std::list<std::pair<WatchKind, std::string_view>>;  // the views are of keys
  struct Watch {
    Owner* owner;
    Places::iterator place;
  };
  using Map = std::map<Key, Watch, KeyLess>;
  struct Owner {
    Watcher* watcher;  // null: it has gone
    uint64_t number;
    Places places{};
    size_t bytes = 0;
    uint64_t told = 0;  // the last change
  };

 public:
  // The watches of one watcher. They end with this object, which the table must outlive.
  class Set {
   public:
    Set(WatchTable& table, Watcher& watcher)
        : table_(table), owner_(new Owner{&watcher, ++table.last_owner_}) {}
    ~Set();

    void Add(WatchKind kind, std::string_view path);
    bool Has(WatchKind kind, std::string_view path) const;
    // Returns whether there was one.
    bool Remove(WatchKind kind, std::string_view path);
    size_t bytes() const { return owner_->bytes; }

   private:
    WatchTable& table_;
    std::unique_ptr<Owner> owner_;
  };

  using SlicedWork::SlicedWork;

  bool empty() const { return watches_ == 0; }
  void Fire(const Change& change);

  void Describe(ServerFacts* facts) const;
  void Visit(Facts::PathVisitor visit) const;

 private:
  bool RunSlice() override;
  // Frees up to `most` watches of watchers that have gone.
  void Reap(size_t most);
  Map& MapOf(WatchKind kind) { return maps_[static_cast<size_t>(kind)]; }
  void Tell(WatchKind kind, std::string_view path, const Change& change);
  Map::iterator Erase(Map& map, Map::iterator at);
  static bool SharesPath(const Map& map, Map::const_iterator at);

  std::array<Map, 4> maps_;
  std::list<std::unique_ptr<Owner>> gone_;
  uint64_t last_owner_ = 0, last_change_ = 0;
  size_t watches_ = 0, paths_ = 0, owners_ = 0;  // a path counts once for each kind
};

}  // namespace cairn::zookeeper
