// A pass lists both sides of a bucket, and makes each key at the target like that at the source.
//
// It keeps nothing, so after a kill the next pass does what is left. A pass that finds no difference
// is the comparison.
//
// A failing source looks like one whose objects were deleted. So a pass removes only as many versions
// as its caller allows. It leaves the other keys as they are, and counts them.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "src/operations/imports/s3/side.h"

namespace cairn::s3_import {

// Versions that the copy has, and the source no longer has.
struct Removals {
  uint64_t versions = 0;
  uint64_t locked = 0;  // of those
};

struct PassCounts {
  uint64_t present = 0;  // versions in the copy before the pass
  uint64_t removed = 0;
  Removals withheld;
  std::string withheld_example;      // a key
  uint64_t versions = 0, bytes = 0;  // at the source
  uint64_t with_classes = 0;         // of those
  uint64_t copied = 0, copied_bytes = 0;
  uint64_t differing = 0, failed = 0;  // keys
  std::string example;                 // of a differing key
};

struct PassOptions {
  enum class Depth : uint8_t { kLists, kDetails, kBytes };
  Depth depth = Depth::kLists;  // of the comparison
  bool empties = false;         // the source counts as empty, and is not asked
  bool may_decrypt = false;
  bool may_weaken_locks = false;
  Removals may_remove;
  bool doubts_overwrites = false;  // an object that a newer one replaces counts as removed
  uint64_t threads = 1;
  // Never two at once.
  std::function<void(const PassCounts&)> on_progress;
  std::function<void(const std::string& key, const Status&)> on_failure;
  std::function<void(const ListedVersion&)> on_removal;
};

// A key that fails does not end it.
Result<PassCounts> RunImportPass(const Side& source, const Side& target,
                                 const PassOptions& options);

}  // namespace cairn::s3_import
