// HiddenVersions: decides which versions a merge of sorted files leaves out, because a compaction
// hides them. docs/reference/formats/disk.md#store says what is hidden, and why any part of it may
// be missing.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::mvcc {

// Each merge has its own object. It must see versions in the order of the files: by key, and newest
// first within a key.
class HiddenVersions {
 public:
  // `whole`: no file outside the merge has a version of these keys at or below `bound`.
  HiddenVersions(int64_t bound, bool whole) : bound_(bound), whole_(whole) {}

  // True: the merge leaves out this entry of the family `versions` and all older ones of its key.
  // An entry that cannot be decoded stays, so that its readers notice the damage.
  bool Drops(std::string_view encoded_key, std::string_view stored);

 private:
  const int64_t bound_;
  const bool whole_;
  std::string hidden_key_;  // encoded, without the revision; its older versions are hidden
};

}  // namespace cairn::mvcc
