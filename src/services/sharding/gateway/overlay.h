// Overlay: the keys that the operations of a transaction have put or deleted so far.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "src/services/sharding/gateway/range_read.h"

namespace cairn::sharding {

class Overlay {
 public:
  // `put` is the new version of the only key, and must outlive the segments. Null: they are deleted.
  void Change(const Bounds& keys, const mvcc::KeyValue* put);
  // Where the next operation finds `keys`.
  std::vector<Segment> SegmentsOf(const Now& now, const Bounds& keys) const;

 private:
  struct Stretch {
    bool changed = false;
    const mvcc::KeyValue* put = nullptr;
  };
  using Stretches = std::map<std::string, Stretch>;

  Stretches::iterator SplitAt(const std::string& key);

  Stretches stretches_ = {{"", {false, nullptr}}};  // by first key; each ends where the next begins
};

}  // namespace cairn::sharding
