#include "src/store/mvcc/audit.h"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <utility>

namespace cairn::mvcc {
namespace {

template <class Map>
Audit::Span<Map> WithPrefix(const Map& map, std::string_view prefix) {
  std::string end(prefix);
  while (!end.empty() && end.back() == '\xff') end.pop_back();
  if (end.empty()) return {map.lower_bound(prefix), map.end()};
  end.back() = static_cast<char>(static_cast<uint8_t>(end.back()) + 1);
  return {map.lower_bound(prefix), map.lower_bound(end)};
}

}  // namespace

void Audit::Follow(Store& store) {
  changes_.clear();
  Require(store.revision() >= revision_, "the revision never falls");
  if (store.revision() <= revision_) return;
  // The entry that opens a shard skips revisions, and compacts them.
  const Revision from{std::max(revision_ + 1, store.compacted_revision()), 0};
  revision_ = store.revision();
  const auto take = [this](const Change& change) { Take(change); };
  Require(store.Changes(from, revision_, SIZE_MAX, take).ok(),
          "the changes of the last entry can be read");
}

Status Audit::Load(Store& store) {
  records_.clear();
  leased_keys_ = 0;
  revision_ = store.revision();
  const std::string_view all("\0", 1);
  return store.Range({.keys = {all, all}},
                     [this](const KeyValue& kv) {
                       Take({kv, false, {}});
                     })
      .status();
}

void Audit::Take(const Change& change) {
  const KeyValue& kv = change.kv;
  std::optional<Record> before;
  if (const auto found = records_.find(kv.key); found != records_.end()) {
    if (found->second.lease != 0) --leased_keys_;
    before = std::move(found->second);
    records_.erase(found);
  }
  changes_.try_emplace(std::string(kv.key), std::move(before));
  if (change.deleted) return;
  if (kv.lease != 0) ++leased_keys_;
  records_.emplace(kv.key, Record{std::string(kv.value), kv.create_revision, kv.mod_revision,
                                  kv.version, kv.lease});
}

const Audit::Record* Audit::Find(std::string_view key) const {
  const auto found = records_.find(key);
  return found == records_.end() ? nullptr : &found->second;
}

Audit::Span<Audit::Records> Audit::Under(std::string_view prefix) const {
  return WithPrefix(records_, prefix);
}

Audit::Span<Audit::Changes> Audit::Changed(std::string_view prefix) const {
  return WithPrefix(changes_, prefix);
}

void Audit::RequireNoFall(uint64_t value, const char* rule) {
  Require(std::exchange(remembered_[rule], value) <= value, rule);
}

bool Audit::Differs(uint64_t value, const char* name) {
  return std::exchange(remembered_[name], value) != value;
}

void Audit::Break(const char* rule, std::string_view key) {
  if (!broken_.empty()) return;
  broken_ = rule;
  if (!key.empty()) broken_ += " (" + absl::CHexEscape(std::string(key)) + ")";
}

}  // namespace cairn::mvcc
