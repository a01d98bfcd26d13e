#include "src/services/mount/wiring/disk_reading.h"

#include <utility>

#include "src/objects/check/checks.h"

namespace cairn::mount {
namespace {

constexpr size_t kSegmentsPerStep = 256;
constexpr size_t kExtentsAtOnce = 8;
// The segments of an extent have nearly the same age, so few extents are read twice.
constexpr size_t kRememberedWholeExtents = 1 << 16;

}  // namespace

Status FilesDoNotServe() {
  return {StatusCode::kUnavailable, "the member's replica of the store `files` does not serve"};
}

Status DiskReading::FindExtents(mvcc::Store& store) {
  const auto rest = ReadPage(store, *next_segment_, EndOf(Table::kSegments), kSegmentsPerStep,
                             [this](const mvcc::KeyValue& kv) {
                               Segment segment;
                               if (!DecodeRecord(kv.value, &segment)) return;
                               const uint64_t extent = segment.slice.extent.number;
                               if (lost_.try_emplace(extent).second) unread_.push_back(extent);
                             });
  if (rest.ok()) next_segment_ = *rest;
  return rest.status();
}

Result<bool> DiskReading::Step(mvcc::Store& store, objects::Checks* checks) {
  if (next_segment_ && unread_.size() < kExtentsAtOnce) {
    if (Status s = FindExtents(store); !s.ok()) return s;
  }
  for (size_t i = 0; i < unread_.size() && i < kExtentsAtOnce;) {
    if (checks == nullptr) return FilesDoNotServe();
    auto lost = checks->PollExtent(check_, unread_[i]);
    if (!lost.ok()) return lost.status();
    if (*lost) {
      if ((*lost)->empty()) whole_.push_back(unread_[i]);
      lost_[unread_[i]] = std::move(**lost);
      unread_.erase(unread_.begin() + static_cast<ptrdiff_t>(i));
    } else {
      ++i;
    }
  }
  for (; whole_.size() > kRememberedWholeExtents; whole_.pop_front()) lost_.erase(whole_.front());
  return next_segment_.has_value() || !unread_.empty();
}

}  // namespace cairn::mount
