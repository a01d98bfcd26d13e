#include "src/store/mvcc/memory/empty_ranges.h"

#include <algorithm>
#include <span>
#include <utility>

#include "src/store/mvcc/reader.h"

namespace cairn::mvcc {
namespace {

// Checking this many later versions costs about as much as one step of a walk.
constexpr size_t kVersionsForEachStep = 16;

}  // namespace

void EmptyRanges::Learn(const ReadView& view, std::string_view from, std::string_view to,
                        int64_t revision, size_t keys) {
  // The walk has not seen keys that were created after its revision. Only windows can show them.
  if (revision < view.files_revision) return;
  if (last_creation_ > revision) {
    size_t left = keys * kVersionsForEachStep;
    for (const Window* window : view.windows) {
      const auto later =
          std::span(window->versions()).subspan(window->FirstAtOrAfter(revision + 1));
      if (later.size() > left) return;
      left -= later.size();
      for (const Version* version : later) {
        if (version->live() && version->key() >= from) to = std::min(to, version->key());
      }
    }
  }
  if (from >= to || std::max(from.size(), to.size()) > kMostKeyBytes) return;
  Join(std::string(to), {.from = std::string(from), .since = revision, .keys = keys, .used = age_});
}

void EmptyRanges::Join(std::string to, Range range) {
  auto at = ranges_.lower_bound(range.from);
  for (; at != ranges_.end() && at->second.from <= to; at = ranges_.erase(at)) {
    const Range& old = at->second;
    if (old.from <= range.from) {
      const bool is_earlier = old.since < range.since;
      range.from = old.from;
      range.earlier_to = is_earlier ? at->first : old.earlier_to;
      range.earlier_since = is_earlier ? old.since : old.earlier_since;
    }
    range.since = std::max(range.since, old.since);
    range.keys += old.keys;
    if (at->first > to) to = at->first;
  }
  Insert(std::move(to), std::move(range));
}

// The range that saves least goes. Each one that goes ages the others, so unused ones follow.
void EmptyRanges::Insert(std::string to, Range range) {
  ranges_.emplace(std::move(to), std::move(range));
  if (ranges_.size() <= kMostRanges) return;
  const auto worth = [](const auto& entry) { return entry.second.used + entry.second.keys; };
  const auto least = std::ranges::min_element(ranges_, {}, worth);
  age_ = std::max(age_, worth(*least));
  ranges_.erase(least);
}

// Each part gets half of the estimate. So filling a range again makes only a few new ones.
void EmptyRanges::Cut(std::string_view key) {
  const auto at = ranges_.upper_bound(key);
  if (at == ranges_.end() || key < at->second.from) return;
  if (key.size() >= kMostKeyBytes) {
    ranges_.erase(at);
    return;
  }
  Range& after = at->second;
  after.keys /= 2;
  const bool keeps_before = after.keys >= kLeastKeys / 2 && after.from < key;
  Range before = keeps_before ? after : Range();
  if (before.earlier_to > key) before.earlier_to = key;
  after.from.assign(key).push_back('\0');
  if (after.from >= at->first) ranges_.erase(at);
  if (keeps_before) Insert(std::string(key), std::move(before));
}

std::string_view EmptyRanges::EndOf(std::string_view key, int64_t revision) {
  const auto at = ranges_.upper_bound(key);
  if (at == ranges_.end() || key < at->second.from) return {};
  Range& range = at->second;
  range.used = age_;
  if (revision >= range.since) return at->first;
  if (revision >= range.earlier_since && key < range.earlier_to) return range.earlier_to;
  return {};
}

}  // namespace cairn::mvcc
