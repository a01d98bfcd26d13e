#include "src/store/mvcc/key_counts.h"

#include <algorithm>
#include <iterator>

#include "src/base/check.h"

namespace cairn::mvcc {
namespace {

constexpr int64_t kLeastPart = 8192;  // a piece has at least 1/8192 of all keys
// A piece is cut when it has this many times the keys of a new one.
constexpr size_t kGrowth = 4;

}  // namespace

KeyCounts::Pieces::iterator KeyCounts::PieceOf(std::string_view key) {
  return std::prev(pieces_.upper_bound(key));
}

void KeyCounts::AddToPiece(std::string_view key, int64_t n) {
  const auto at = PieceOf(key);
  if (at->second == kUnknown) return;
  at->second += n;
  CHECK_GE(at->second, 0);
  if (at->second == 0) JoinWithLeft(at);
}

// Otherwise keys that come and go at ever new places would leave many empty pieces.
void KeyCounts::JoinWithLeft(Pieces::iterator at) {
  if (at == pieces_.begin()) return;
  const auto left = std::prev(at);
  if (left->second == kUnknown) return;
  left->second += at->second;
  pieces_.erase(at);
}

std::optional<KeyCounts::Known> KeyCounts::Find(std::string_view from, std::string_view to) const {
  auto at = pieces_.lower_bound(from);
  // Unknown pieces at the beginning do not help.
  while (at != pieces_.end() && at->second == kUnknown) ++at;
  if (at == pieces_.end() || (!to.empty() && at->first >= to)) return std::nullopt;
  Known known{at->first, {}, 0};
  for (; at != pieces_.end() && at->second != kUnknown; ++at) {
    const auto next = std::next(at);
    if (!to.empty() && (next == pieces_.end() || next->first > to)) break;
    known.keys += at->second;
  }
  if (at != pieces_.end()) known.to = at->first;
  if (at != pieces_.end() && known.to == known.from) return std::nullopt;
  return known;
}

std::optional<std::string> KeyCounts::NextToLearn(std::string_view from, std::string_view to,
                                                  int64_t all_keys) const {
  if (pieces_.size() + 2 > kMostPieces) return std::nullopt;
  const int64_t most = std::max(static_cast<int64_t>(piece_keys_ * kGrowth), all_keys / kLeastPart);
  auto at = PieceOf(from);
  if (at->second == kUnknown) return std::string(from);
  for (; at != pieces_.end() && (to.empty() || at->first < to); ++at) {
    if (at->second == kUnknown || at->second > most) return at->first;
  }
  return std::nullopt;
}

void KeyCounts::Learn(std::string_view from, std::string_view to, int64_t keys) {
  auto first = PieceOf(from);
  const int64_t whole = first->second;
  const bool from_its_start = first->first == from;
  if (!from_its_start) {
    // The piece is cut at `from`. How many keys its first part has is not known.
    first->second = kUnknown;
    first = pieces_.emplace_hint(std::next(first), std::string(from), kUnknown);
  }
  if (!to.empty()) {
    const auto last = PieceOf(to);
    if (last->first != to) {
      const bool cut = last == first && from_its_start && whole != kUnknown;
      pieces_.emplace_hint(std::next(last), std::string(to), cut ? whole - keys : kUnknown);
    }
  }
  const auto end = to.empty() ? pieces_.end() : pieces_.find(to);
  first = pieces_.find(from);
  pieces_.erase(std::next(first), end);
  first = pieces_.find(from);
  first->second = keys;
  // A short walk may have found only a few keys, which are not worth a piece of their own.
  if (first == pieces_.begin()) return;
  const auto left = std::prev(first);
  if (left->second != kUnknown && left->second + keys <= static_cast<int64_t>(piece_keys_)) {
    JoinWithLeft(first);
  }
}

}  // namespace cairn::mvcc
