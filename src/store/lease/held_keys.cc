#include "src/store/lease/held_keys.h"

#include <cstring>

#include "src/base/check.h"

namespace cairn::lease {
namespace {

static_assert(HeldKeys::kPackedBytes <= 255, "sizes are bytes");

// The first packed key. There must be one, and no key is empty.
std::string_view FirstOf(std::string_view packed) {
  return packed.substr(1, static_cast<uint8_t>(packed[0]));
}
std::string_view BehindFirst(std::string_view packed) {
  return packed.substr(1 + static_cast<uint8_t>(packed[0]));
}

// The position of `key`, or where it would be inserted.
size_t PlaceFor(std::string_view packed, std::string_view key) {
  std::string_view rest = packed;
  while (!rest.empty() && FirstOf(rest) < key) rest = BehindFirst(rest);
  return packed.size() - rest.size();
}

std::unique_ptr<char[]> Pack(std::string_view a, std::string_view b, std::string_view c) {
  const size_t size = a.size() + b.size() + c.size();
  if (size == 0) return nullptr;
  auto packed = std::make_unique<char[]>(1 + size);
  char* to = packed.get();
  *to++ = static_cast<char>(size);
  for (const std::string_view part : {a, b, c}) {
    if (!part.empty()) std::memcpy(to, part.data(), part.size());
    to += part.size();
  }
  return packed;
}

}  // namespace

std::string_view HeldKeys::packed() const {
  if (packed_ == nullptr) return {};
  return {packed_.get() + 1, static_cast<uint8_t>(packed_[0])};
}

bool HeldKeys::SetPacked(std::string_view bytes) {
  CHECK(empty());
  if (bytes.size() > kPackedBytes) return false;
  std::string_view before;
  for (std::string_view rest = bytes; !rest.empty(); rest = BehindFirst(rest)) {
    const auto size = static_cast<uint8_t>(rest[0]);
    if (size == 0 || size >= rest.size() || FirstOf(rest) <= before) return false;
    before = FirstOf(rest);
  }
  packed_ = Pack(bytes, {}, {});
  return true;
}

HeldKeys::Place HeldKeys::Add(std::string_view key) {
  const std::string_view now = packed();
  const size_t at = PlaceFor(now, key);
  if (at < now.size() && FirstOf(now.substr(at)) == key) return Place::kNone;
  if (apart_ != nullptr && apart_->contains(key)) return Place::kNone;
  if (!key.empty() && now.size() + 1 + key.size() <= kPackedBytes) {
    std::string item(1, static_cast<char>(key.size()));
    item.append(key);
    packed_ = Pack(now.substr(0, at), item, now.substr(at));
    return Place::kPacked;
  }
  if (apart_ == nullptr) apart_ = std::make_unique<KeySet>();
  apart_->emplace(key);
  return Place::kApart;
}

void HeldKeys::AddApart(std::string_view key) {
  if (apart_ == nullptr) apart_ = std::make_unique<KeySet>();
  apart_->emplace_hint(apart_->end(), key);
}

HeldKeys::Place HeldKeys::Erase(std::string_view key) {
  const std::string_view now = packed();
  const size_t at = PlaceFor(now, key);
  if (at < now.size() && FirstOf(now.substr(at)) == key) {
    packed_ = Pack(now.substr(0, at), BehindFirst(now.substr(at)), {});
    return Place::kPacked;
  }
  const auto found = apart_ == nullptr ? KeySet::iterator() : apart_->find(key);
  if (apart_ == nullptr || found == apart_->end()) return Place::kNone;
  apart_->erase(found);
  if (apart_->empty()) apart_.reset();
  return Place::kApart;
}

void HeldKeys::EraseFirst(size_t count) {
  std::string_view rest = packed();
  for (; count > 0 && !empty(); --count) {
    const bool any_apart = apart_ != nullptr;
    if (!rest.empty() && (!any_apart || FirstOf(rest) < *apart_->begin())) {
      rest = BehindFirst(rest);
    } else if (any_apart) {
      apart_->erase(apart_->begin());
      if (apart_->empty()) apart_.reset();
    } else {
      break;
    }
  }
  packed_ = Pack(rest, {}, {});
}

size_t HeldKeys::size() const {
  size_t n = apart_ == nullptr ? 0 : apart_->size();
  for (std::string_view rest = packed(); !rest.empty(); rest = BehindFirst(rest)) ++n;
  return n;
}

void HeldKeys::Visit(std::optional<std::string_view> after, Visitor visit) const {
  static const KeySet kNoKeys;
  const KeySet& apart = apart_ == nullptr ? kNoKeys : *apart_;
  std::string_view rest = packed();
  while (after.has_value() && !rest.empty() && FirstOf(rest) <= *after) rest = BehindFirst(rest);
  auto at = after.has_value() ? apart.upper_bound(*after) : apart.begin();
  while (!rest.empty() || at != apart.end()) {
    if (at == apart.end() || (!rest.empty() && FirstOf(rest) < *at)) {
      if (!visit(FirstOf(rest), Place::kPacked)) return;
      rest = BehindFirst(rest);
    } else {
      if (!visit(*at, Place::kApart)) return;
      ++at;
    }
  }
}

std::optional<std::string> HeldKeys::First(std::string_view from) const {
  std::optional<std::string> first;
  const std::string_view rest = packed().substr(PlaceFor(packed(), from));
  if (!rest.empty()) first = FirstOf(rest);
  if (apart_ == nullptr) return first;
  const auto at = apart_->lower_bound(from);
  if (at != apart_->end() && (!first || *at < *first)) first = *at;
  return first;
}

}  // namespace cairn::lease
