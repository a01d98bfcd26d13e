// HeldKeys: the keys that one lease holds. There may be millions of leases, and most hold at most
// one key. Therefore the first few keys are *packed* into one piece of memory as long as they are
// short together. Every other key has its own.
//
// The records have the same structure (docs/reference/formats/records.md#commands). Packed keys are
// part of the lease's own record, so one step deletes them together with the lease. Each other key
// has a record. The log alone decides where a key is stored.
//
// A value type. Use on the executor's thread only.
#pragma once

#include <absl/container/btree_set.h>
#include <absl/functional/function_ref.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/prefetch.h"

namespace cairn::lease {

class HeldKeys {
 public:
  // The maximum size of all packed keys, including one length byte each. This is part of the
  // format: another limit needs a new version of the record.
  static constexpr size_t kPackedBytes = 128;
  enum class Place : uint8_t { kNone, kPacked, kApart };

  HeldKeys() = default;
  HeldKeys(HeldKeys&& from) noexcept = default;
  HeldKeys& operator=(HeldKeys&& from) noexcept = default;

  // Returns where the key is stored now. kNone: the lease held it already.
  Place Add(std::string_view key);
  // For a key that was read from a record of its own. Add these in order.
  void AddApart(std::string_view key);
  // Returns where the key was stored.
  Place Erase(std::string_view key);

  // Erases the first `count` keys in order, or all.
  void EraseFirst(size_t count);

  bool empty() const { return packed_ == nullptr && apart_ == nullptr; }
  size_t size() const;
  // An estimate that does not read the packed keys: together they count as one.
  size_t AboutSize() const {
    return (packed_ != nullptr ? 1 : 0) + (apart_ != nullptr ? apart_->size() : 0);
  }
  // Visits the keys after `after` in order, until `visit` returns false.
  using Visitor = absl::FunctionRef<bool(std::string_view key, Place place)>;
  void Visit(std::optional<std::string_view> after, Visitor visit) const;
  // The first key that is not below `from`.
  std::optional<std::string> First(std::string_view from) const;
  void PrefetchPacked() const { PrefetchLine(packed_.get()); }

  // The packed keys as they are in the lease's record: for each key, in order, its length in one
  // byte and then its bytes. SetPacked requires that there are no keys yet. It returns false, and
  // changes nothing, if the bytes are malformed.
  std::string_view packed() const;
  bool SetPacked(std::string_view bytes);

 private:
  // One byte for the size of the rest, then the same bytes as packed().
  std::unique_ptr<char[]> packed_;  // null if there are none
  using KeySet = absl::btree_set<std::string, std::less<>>;
  std::unique_ptr<KeySet> apart_;  // null if there are none
};

}  // namespace cairn::lease
