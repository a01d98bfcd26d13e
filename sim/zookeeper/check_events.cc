#include <algorithm>
#include <array>

#include "sim/zookeeper/checkers.h"

namespace cairn::sim::zk {
namespace {

// Works out the events that one connection must get.
class ExpectedEvents {
 public:
  struct Item {
    Event event;
    size_t earliest;  // the number of events that were sent before its watch was set
  };

  explicit ExpectedEvents(const Model& model) : model_(model), next_(model.changes().begin()) {}

  const std::vector<Item>& items() const { return items_; }

  void AdvanceTo(int64_t zxid) {
    const bool any =
        std::ranges::any_of(watches_, [](const auto& paths) { return !paths.empty(); });
    const auto end =
        std::ranges::upper_bound(next_, model_.changes().end(), zxid, {}, &Model::Change::zxid);
    for (; any && next_ != end; ++next_) Fire(next_->type, next_->path);
    next_ = end;
  }

  void SetWatch(const Exchange& e) {
    JuteReader in(e.request.body);
    const std::string path(in.String());
    const Op op = e.request.op;
    const bool ok = e.answer->error == Error::kOk;
    const auto set = [&](Kind kind) { watches_[kind].emplace(path, e.events_before); };
    if (op == Op::kAddWatch) set(in.Int() == 0 ? kPersistent : kRecursive);
    if ((op == Op::kExists || (op == Op::kGetData && ok)) && in.Bool()) set(kData);
    if (op == Op::kGetChildren2 && ok && in.Bool()) set(kChild);
  }

  void Renew(JuteReader in, int64_t zxid) {
    const int64_t seen = in.Long();
    for (int kind = 0; kind < kKinds; ++kind) {
      for (size_t n = in.Count(); n > 0; --n) {
        const std::string path(in.String());
        if (const auto type = Missed(kind, model_.Find(path, zxid), seen)) {
          items_.push_back({{*type, path}, 0});
        } else {
          watches_[kind == kExist ? kData : kind].emplace(path, 0);
        }
      }
    }
  }

 private:
  enum Kind { kData, kExist, kChild, kPersistent, kRecursive, kKinds };  // as in setWatches2

  void Fire(EventType type, const std::string& path) {
    size_t earliest = SIZE_MAX;
    const auto look = [&](Kind kind, const std::string& watched) {
      const auto found = watches_[kind].find(watched);
      if (found == watches_[kind].end()) return;
      earliest = std::min(earliest, found->second);
      if (kind < kPersistent) watches_[kind].erase(found);
    };
    look(kPersistent, path);
    if (type == EventType::kDeleted || type == EventType::kChildrenChanged) look(kChild, path);
    if (type != EventType::kChildrenChanged) {
      look(kData, path);
      for (std::string above = path; !above.empty(); above.resize(above.rfind('/')))
        look(kRecursive, above);
    }
    if (earliest != SIZE_MAX) items_.push_back({{type, path}, earliest});
  }

  static std::optional<EventType> Missed(int kind, const Model::Node* node, int64_t seen) {
    if (kind == kExist && node != nullptr) return EventType::kCreated;
    if (kind != kData && kind != kChild) return std::nullopt;
    if (node == nullptr) return EventType::kDeleted;
    if ((kind == kData ? node->stat.mzxid : node->stat.pzxid) <= seen) return std::nullopt;
    return kind == kData ? EventType::kDataChanged : EventType::kChildrenChanged;
  }

  const Model& model_;
  std::vector<Model::Change>::const_iterator next_;
  std::array<std::map<std::string, size_t>, kKinds> watches_;  // Item::earliest, by path
  std::vector<Item> items_;
};

std::string Show(const Event& event) {
  return fmt::format("the event {} of {}", static_cast<int>(event.type), event.path);
}

// What is wrong, if setWatches was carried out at this zxid. Empty: nothing.
std::string Objection(const Dialogue& dialogue, const Model& model, int64_t renewed_at) {
  ExpectedEvents expected(model);
  const auto& items = expected.items();
  for (const Exchange& e : dialogue.exchanges) {
    if (e.request.xid == zookeeper::kSetWatchesXid) {
      expected.AdvanceTo(renewed_at);
      expected.Renew(JuteReader(e.request.body), renewed_at);
    } else if (e.answer) {
      expected.AdvanceTo(e.zxid);
      expected.SetWatch(e);
    }
    if (e.answer && items.size() > e.events_before) {
      return dialogue.Describe(e) + ": its reply is not preceded by " +
             Show(items[e.events_before].event);
    }
  }
  expected.AdvanceTo(model.zxid());
  for (size_t i = 0; i < dialogue.events.size(); ++i) {
    const auto gets = [&] { return dialogue.name + " gets " + Show(dialogue.events[i]); };
    if (i >= items.size()) return gets() + " without a watch or a change";
    if (items[i].event != dialogue.events[i]) return gets() + " instead of " + Show(items[i].event);
    if (i < items[i].earliest) return gets() + " before the reply that sets its watch";
  }
  return "";
}

}  // namespace

void CheckEvents(const Dialogue& dialogue, const Model& model, Violations& violations) {
  // The reply to setWatches does not tell its zxid. Any will do between those of its neighbours.
  const std::vector<Exchange>& all = dialogue.exchanges;
  int64_t latest = dialogue.hello.last_zxid;
  if (!all.empty() && all[0].request.xid == zookeeper::kSetWatchesXid) {
    latest = all.size() > 1 && all[1].answer ? all[1].zxid : model.zxid();
  }
  std::string objection;
  for (int64_t zxid = dialogue.hello.last_zxid; zxid <= latest; ++zxid) {
    objection = Objection(dialogue, model, zxid);
    if (objection.empty()) return;
  }
  violations.Report("events", objection);
}

}  // namespace cairn::sim::zk
