#include "src/store/mvcc/watch/watch_pass.h"

#include <algorithm>

#include "src/base/check.h"

namespace cairn::mvcc {

uint32_t WatchPass::AddEvent(const Change& change) {
  Event e{};
  e.revision = change.revision.main;
  e.begin = bytes_.size();
  format_.append(change, &bytes_);
  CHECK_LE(bytes_.size() - e.begin, size_t{UINT32_MAX});
  e.size = static_cast<uint32_t>(bytes_.size() - e.begin);
  e.deleted = change.deleted;
  e.created = !change.deleted && change.kv.create_revision == change.kv.mod_revision;
  // The key is among the event's first bytes, so that it need not be kept twice.
  const size_t key_at = std::string_view(bytes_).substr(e.begin).find(change.kv.key);
  CHECK(key_at != std::string_view::npos);
  e.key_at = static_cast<uint32_t>(key_at);
  e.key_size = static_cast<uint32_t>(change.kv.key.size());
  events_.push_back(e);
  return static_cast<uint32_t>(events_.size() - 1);
}

void WatchPass::Finish(int64_t end) {
  end_ = end;
  gathering_ = false;
  if (!std::is_sorted(matches_.begin(), matches_.end())) {
    std::sort(matches_.begin(), matches_.end());
  }
  begin_ = segment_end_ = 0;
  at_watch = kNone;
}

bool WatchPass::NextSegment() {
  begin_ = segment_end_;
  plain_.clear();
  with_previous_.clear();
  if (previous_.size() > kKeptPreviousBytes) {
    previous_.clear();
    previous_.shrink_to_fit();
    ++epoch_;
  }
  if (begin_ == matches_.size()) return false;
  size_t bytes = 0;
  int64_t revision = 0;
  for (; segment_end_ < matches_.size(); ++segment_end_) {
    const Match& match = matches_[segment_end_];
    if (match.target != target()) break;
    const Event& e = events_[match.event];
    const bool large = segment_end_ - begin_ >= kSegmentEvents || bytes >= kSegmentBytes;
    if (large && e.revision != revision) break;
    revision = e.revision;
    bytes += e.size;
  }
  return true;
}

int64_t WatchPass::revision() const {
  const bool last = segment_end_ == matches_.size() || matches_[segment_end_].target != target();
  return last ? end_ : events_[matches_[segment_end_ - 1].event].revision;
}

Result<std::span<const std::string_view>> WatchPass::Events(const Filter& filter) {
  const auto in_segment = std::span(matches_).subspan(begin_, segment_end_ - begin_);
  if (filter.prev_kv && with_previous_.empty()) {
    if (Status s = LoadPrevious(); !s.ok()) return s;
    for (const Match& m : in_segment) with_previous_.push_back(WithPrevious(events_[m.event]));
  }
  if (!filter.prev_kv && plain_.empty()) {
    for (const Match& m : in_segment) plain_.push_back(Plain(events_[m.event]));
  }
  const std::vector<std::string_view>& all = filter.prev_kv ? with_previous_ : plain_;
  const int64_t first = events_[in_segment.front().event].revision;
  if (first >= filter.next && !filter.no_put && !filter.no_delete) {
    first_revision_ = first;
    return std::span<const std::string_view>(all);
  }
  some_.clear();
  for (size_t i = 0; i < all.size(); ++i) {
    const Event& e = events_[in_segment[i].event];
    if (e.revision < filter.next || (e.deleted ? filter.no_delete : filter.no_put)) continue;
    if (some_.empty()) first_revision_ = e.revision;
    some_.push_back(all[i]);
  }
  return std::span<const std::string_view>(some_);
}

// Loads the previous versions for all events of the segment. Views into previous_ are made only
// afterwards, because it moves as it grows.
Status WatchPass::LoadPrevious() {
  for (size_t i = begin_; i < segment_end_; ++i) {
    Event& e = events_[matches_[i].event];
    if (e.previous_epoch == epoch_) continue;
    if (Status s = LoadPrevious(e); !s.ok()) return s;
  }
  return OkStatus();
}

Status WatchPass::LoadPrevious(Event& e) {
  e.previous_epoch = epoch_;
  e.previous_begin = previous_.size();
  previous_.append(Plain(e));
  if (!e.created) {
    const std::string_view key(bytes_.data() + e.begin + e.key_at, e.key_size);
    const Result<bool> found = store_.Before(
        key, e.revision, [&](const KeyValue& kv) { format_.append_previous(kv, &previous_); },
        hold);
    if (!found.ok()) return found.status();
  }
  e.previous_size = static_cast<uint32_t>(previous_.size() - e.previous_begin);
  return OkStatus();
}

void WatchPass::Clear() {
  constexpr size_t kKept = 256 << 10;
  if (bytes_.capacity() > kKept) std::string().swap(bytes_);
  if (previous_.capacity() > kKept) std::string().swap(previous_);
  bytes_.clear();
  previous_.clear();
  events_.clear();
  matches_.clear();
  if (events_.capacity() > kKept / sizeof(Event)) events_.shrink_to_fit();
  if (matches_.capacity() > kKept / sizeof(Match)) matches_.shrink_to_fit();
  begin_ = segment_end_ = 0;
  at_watch = kNone;
  gathering_ = false;
}

}  // namespace cairn::mvcc
