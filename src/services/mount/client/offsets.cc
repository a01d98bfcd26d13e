#include "src/services/mount/client/offsets.h"

#include <algorithm>

#include "src/base/checksum.h"

namespace cairn::mount {
namespace {

constexpr size_t kTailBytes = 3;
constexpr int kTailBits = 8 * kTailBytes;

// Of these bits, an offset has only bit 62. So it is positive, also after the `telldir` of a 32-bit
// program has cut it, and it differs from all that were cut.
constexpr uint64_t kMarkBit = uint64_t{1} << 62, kFixedBits = 3 * kMarkBit | uint64_t{1} << 31;

uint64_t HashOfStem(std::string_view stem) { return (Checksum(stem) & ~kFixedBits) | kMarkBit; }

std::string_view StemOf(std::string_view place) {
  return place.substr(0, place.size() - std::min(place.size(), kTailBytes));
}

size_t SharedBeginning(std::string_view a, std::string_view b) {
  return static_cast<size_t>(std::ranges::mismatch(a, b).in1 - a.begin());
}

// No value: the offset has another stem.
std::optional<std::string> PlaceWithStem(uint64_t offset, std::string_view stem) {
  uint64_t tail = offset ^ HashOfStem(stem);
  if (tail >> kTailBits != 0) return std::nullopt;
  std::string place(stem);
  for (; tail != 0; tail >>= 8) place.push_back(static_cast<char>(tail));
  return place;
}

}  // namespace

std::string_view PlaceBetween(std::string_view name, std::string_view next) {
  return next.substr(0, SharedBeginning(name, next) + 1);
}

// The hash also covers the tail's bits. So two places rarely share an offset, even if their tails are equal.
uint64_t OffsetOf(std::string_view place) {
  const std::string_view stem = StemOf(place);
  uint64_t tail = 0;
  for (size_t i = place.size(); i-- > stem.size();)
    tail = tail << 8 | static_cast<uint8_t>(place[i]);
  return HashOfStem(stem) ^ tail;
}

std::string JustBefore(std::string place) {
  if (place.empty()) return place;
  place.back() = static_cast<char>(place.back() - 1);
  place.resize(kMaxNameBytes + 1, '\xff');
  return place;
}

void Stems::Add(Ino directory, std::string_view place) {
  if (const std::string_view stem = StemOf(place); !stem.empty())
    stems_.try_emplace({directory, HashOfStem(stem) >> kTailBits}, stem);
}

// Two stems may share their bits. With the older one, a listing would jump back at the newer for ever.
void Stems::Add(const Stems& newer) {
  for (const auto& [key, stem] : newer.stems_) stems_.insert_or_assign(key, stem);
}

std::optional<std::string> Stems::Find(Ino directory, uint64_t offset) const {
  const auto it = stems_.find(std::pair(directory, offset >> kTailBits));
  return PlaceWithStem(offset, it != stems_.end() ? std::string_view(it->second) : "");
}

void RecentStems::Add(const Stems& stems) {
  newer_.Add(stems);
  if (newer_.size() >= most_) older_ = std::exchange(newer_, {});
}

std::optional<std::string> RecentStems::Find(Ino directory, uint64_t offset) const {
  std::optional<std::string> place = newer_.Find(directory, offset);
  return place ? place : older_.Find(directory, offset);
}

bool PlaceSearch::Visit(std::string_view name) {
  const size_t known = SharedBeginning(last_name_, name);
  last_name_ = name;
  for (size_t size = known + 1; size <= name.size(); ++size) {
    const std::string_view beginning = name.substr(0, size);
    if (const uint64_t own = OffsetOf(beginning); own == offset_ || (own & INT32_MAX) == offset_) {
      place_ = beginning;
      return false;
    }
    // Only 37 bits vouch for a stem. Most beginnings are long, and so are most that match by chance.
    std::optional<std::string> place = PlaceWithStem(offset_, beginning);
    if (place && (!place_ || place->size() < place_->size())) place_ = std::move(place);
  }
  return true;
}

std::optional<std::string> PlaceSearch::Result() const {
  return place_ || (offset_ & kFixedBits) != kMarkBit ? place_ : std::string();
}

}  // namespace cairn::mount
