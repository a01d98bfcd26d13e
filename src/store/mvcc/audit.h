// Audit: what the invariants.cc of a state machine reads, and where it reports. Only tests and
// simulators link it.
//
// A read of the store would fill caches and meet simulated faults, and so change the run of a seed.
// The audit therefore keeps a copy of the keys, and follows the changes while they are in memory.
// One audit serves all replicas of a group.
#pragma once

#include <any>
#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/check.h"
#include "src/store/mvcc/store.h"

namespace cairn::mvcc {

class Audit {
 public:
  struct Record {
    std::string value;
    int64_t create_revision = 0, mod_revision = 0, version = 0, lease = 0;
    mutable std::any parsed = {};

    KeyValue View(std::string_view key) const {
      return {key, value, create_revision, mod_revision, version, lease};
    }
    // The value as a protobuf message, which is parsed only once.
    template <class Message>
    const Message& As() const {
      if (!parsed.has_value())
        CHECK(parsed.emplace<Message>().ParseFromString(value), "a record cannot be parsed");
      return std::any_cast<const Message&>(parsed);
    }
  };
  using Records = std::map<std::string, Record, std::less<>>;
  // For each key that has changed, the record that it had before.
  using Changes = std::map<std::string, std::optional<Record>, std::less<>>;

  template <class Map>
  struct Span {
    using Iterator = typename Map::const_iterator;
    Iterator first, last;

    Iterator begin() const { return first; }
    Iterator end() const { return last; }
    bool empty() const { return first == last; }
    size_t size() const { return static_cast<size_t>(std::distance(first, last)); }
  };

  // Call this right after each entry.
  void Follow(Store& store);
  // Reads all keys, for a state that no entry under this audit has made. Errors are the files'.
  Status Load(Store& store);
  int64_t revision() const { return revision_; }
  // The first rule that did not hold. Empty: all did.
  const std::string& broken() const { return broken_; }

  // ---- For invariants

  // Null: there is no such key.
  const Record* Find(std::string_view key) const;
  bool Has(std::string_view key) const { return Find(key) != nullptr; }
  Span<Records> Under(std::string_view prefix) const;
  // By the last entry.
  Span<Changes> Changed(std::string_view prefix) const;
  bool Touched(std::string_view prefix) const { return !Changed(prefix).empty(); }
  size_t keys() const { return records_.size(); }
  size_t leased_keys() const { return leased_keys_; }

  // Returns `holds`. The report names `key`.
  bool Require(bool holds, const char* rule, std::string_view key = {}) {
    if (!holds) Break(rule, key);
    return holds;
  }
  // These two compare `value` with that of their last call with the same text, which is a literal.
  void RequireNoFall(uint64_t value, const char* rule);
  bool Differs(uint64_t value, const char* name);

 private:
  void Take(const Change& change);
  void Break(const char* rule, std::string_view key);

  Records records_;
  Changes changes_;
  int64_t revision_ = 1;
  size_t leased_keys_ = 0;
  std::map<std::string_view, uint64_t> remembered_;
  std::string broken_;
};

}  // namespace cairn::mvcc
