// Tally: one owner's part of a sum that several owners share, such as the bytes in all caches of a
// process. The part leaves the sum when its owner ends.
#pragma once

#include <cstddef>

namespace cairn {

class Tally {
 public:
  // `sum` outlives it. Null: there are no other owners.
  explicit Tally(size_t* sum) : sum_(sum != nullptr ? *sum : alone_) {}
  Tally(const Tally&) = delete;
  Tally& operator=(const Tally&) = delete;
  ~Tally() { Set(0); }

  size_t own() const { return own_; }
  size_t all() const { return sum_; }

  void Set(size_t own) {
    sum_ = sum_ - own_ + own;
    own_ = own;
  }
  void Add(size_t more) { Set(own_ + more); }
  void Subtract(size_t less) { Set(own_ - less); }

 private:
  size_t alone_ = 0;
  size_t& sum_;
  size_t own_ = 0;
};

}  // namespace cairn
