// History: the clients' writes, and which of them each site must have.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>

#include "src/env/time.h"

namespace cairn::sim::sites {

// A site's time under one identity. It begins with a part of its parent's writes.
struct Era {
  enum class Origin : uint8_t { kFounded, kRecovered, kPromoted };

  // Whether it is `earlier`, or has come of that by recoveries alone.
  bool Continues(const Era& earlier) const;
  const Era& root() const { return parent != nullptr ? parent->root() : *this; }

  size_t site = 0;
  Origin origin = Origin::kFounded;
  const Era* parent = nullptr;
  // It has all that was acknowledged before the first time, and nothing that was sent after the second.
  env::Time has_until{}, may_have_until = env::Time::Never();
  bool lacks_bytes = false;  // of its parent's objects, and the operator was told so
  uint64_t identity = 0;     // 0: no member has shown it yet
  Era* promoted = nullptr;   // the era that its members begin when they switch
};

enum class Store : uint8_t { kDefault, kNamed, kObjects };
inline constexpr Store kStores[] = {Store::kDefault, Store::kNamed, Store::kObjects};
const char* NameOf(Store store);

// No two puts have the same key.
struct Write {
  std::string key() const { return "k" + std::to_string(number); }

  size_t number = 0;
  Store store = Store::kDefault;
  size_t site = 0;
  env::Time sent;
  env::Time acknowledged = env::Time::Never();
  const Era* era = nullptr;  // null unless it is acknowledged
  bool removes = false;
  const Write* removal = nullptr;  // of this put's key
};

class History {
 public:
  Era& Begin(const Era& era) { return eras_.emplace_back(era); }
  Write& Send(Store store, size_t site, env::Time now);
  const std::deque<Era>& eras() const { return eras_; }
  const std::deque<Write>& writes() const { return writes_; }

  // Says why a store of `era` cannot have had just these keys, in a read that began at `asked`.
  std::optional<std::string> Check(const Era& era, Store store, const std::set<std::string>& keys,
                                   env::Time asked) const;
  // Whether a recovery or a forced promotion may have left the object without its bytes.
  static bool MayLackBytes(const Era& era, const Write& put);

 private:
  std::deque<Era> eras_;
  std::deque<Write> writes_;
};

}  // namespace cairn::sim::sites
