#include "src/store/mvcc/memory/window.h"

#include <endian.h>

#include <algorithm>
#include <cstring>
#include <new>

#include "src/base/check.h"
#include "src/base/prefetch.h"

namespace cairn::mvcc {
namespace {

constexpr size_t kPlaceBytes = sizeof(void*);  // for a version in a list
// Keys are scattered over the memory, so each one is prefetched this many keys ahead.
constexpr ptrdiff_t kVersionsAhead = 12;

}  // namespace

Window::~Window() {
  for (BlockPool::Block& block : blocks_) pool_->Give(std::move(block));
}

char* Window::Allocate(size_t size) {
  size = (size + alignof(Version) - 1) & ~(alignof(Version) - 1);
  bytes_ += size;
  // A large version would waste the rest of a block, and so would a store that is seldom written.
  if (size > BlockPool::kBlockBytes / 4 || bytes_ < BlockPool::kBlockBytes / 2) {
    single_.emplace_back(new char[size]);
    return single_.back().get();
  }
  if (block_used_ + size > BlockPool::kBlockBytes) {
    blocks_.push_back(pool_->Take());
    block_used_ = 0;
  }
  char* at = blocks_.back().get() + block_used_;
  block_used_ += size;
  return at;
}

void Window::Append(KeyState* state, Revision revision, const VersionMeta& meta,
                    std::string_view value) {
  DCHECK(versions_.empty() || versions_.back()->revision() < revision);
  ValueCache::Drop(state);
  DCHECK(meta.live() || value.empty());
  char* at = Allocate(sizeof(Version) + (meta.live() ? sizeof(VersionMeta) + value.size() : 0));
  auto* version = new (at)
      Version{.state = state,
              .older = state->newest,
              .older_main = state->mod_main,
              .skip = nullptr,
              .main = revision.main,
              .sub = static_cast<uint32_t>(revision.sub),
              .value_size = meta.live() ? static_cast<uint32_t>(value.size()) : Version::kDeletion};
  if (meta.live()) {
    at += sizeof(Version);
    new (at) VersionMeta(meta);
    if (!value.empty()) std::memcpy(at + sizeof(VersionMeta), value.data(), value.size());
  }
  versions_.push_back(version);
  bytes_ += kPlaceBytes;
  if (state->mod_main <= base_revision_) {
    new_keys_.push_back(version);
    bytes_ += kPlaceBytes;
    state->run = 0;
  } else {
    version->skip = state->run == 0 ? state->newest : state->newest->skip;
  }
  state->run = static_cast<uint8_t>((state->run + 1) % Version::kSkip);
  state->newest = version;
  state->mod_main = revision.main;
  state->mod_sub = version->sub;
  state->meta = meta;
}

size_t Window::FirstAtOrAfter(int64_t main) const {
  // Searches from the end in growing steps, because callers have mostly seen all but the last few.
  const size_t n = versions_.size();
  size_t step = 1, end = n;  // from `end` on everything is at or after
  while (step <= n && versions_[n - step]->main >= main) {
    end = n - step;
    step *= 2;
  }
  const size_t begin = step <= n ? n - step + 1 : 0;
  const auto it = std::lower_bound(
      versions_.begin() + static_cast<ptrdiff_t>(begin),
      versions_.begin() + static_cast<ptrdiff_t>(end), main,
      [](const Version* version, int64_t revision) { return version->main < revision; });
  return static_cast<size_t>(it - versions_.begin());
}

bool Window::OrderSome(int64_t revision, size_t max_keys) {
  const auto begin = new_keys_.begin() + static_cast<ptrdiff_t>(ordered_);
  const auto wanted =
      std::upper_bound(begin, new_keys_.end(), revision,
                       [](int64_t main, const Version* version) { return main < version->main; });
  const size_t all = static_cast<size_t>(wanted - begin);
  const size_t n = std::min(all, max_keys);
  if (n == 0) return all == 0;
  struct Item {
    uint64_t digest;
    const KeyState* state;
  };
  KeyDigest digest;
  const auto end = begin + static_cast<ptrdiff_t>(n);
  for (auto at = begin; at != end; ++at) {
    if (end - at > kVersionsAhead) {
      PrefetchLine(at[kVersionsAhead]->state);
      PrefetchLine(reinterpret_cast<const char*>(at[kVersionsAhead]->state) + 64);
    }
    digest.Include((*at)->key());
  }
  std::vector<Item> sorted;
  sorted.reserve(n);
  for (auto at = begin; at != end; ++at) {
    sorted.push_back({digest.Digest((*at)->key()), (*at)->state});
  }
  std::sort(sorted.begin(), sorted.end(), [](const Item& a, const Item& b) {
    return a.digest != b.digest ? a.digest < b.digest : KeyLess()(a.state, b.state);
  });
  // Keys are inserted in order, so that neighbours go to the same leaf. A key after the last one
  // needs no search. Nor does one that directly follows the key before it, as when a range is
  // deleted.
  auto next = keys_.end();
  for (const Item& item : sorted) {
    if (next != keys_.end() && *next == item.state) {
      ++next;
    } else if (keys_.empty() || KeyLess()(*keys_.rbegin(), item.state)) {
      keys_.insert(keys_.end(), item.state);
      next = keys_.end();
    } else {
      next = std::next(keys_.insert(item.state).first);
    }
  }
  ordered_ += n;
  if (ordered_ == new_keys_.size()) {
    new_keys_.clear();
    ordered_ = 0;
  }
  return n == all;
}

void KeyDigest::Include(std::string_view key) {
  if (!any_) {
    any_ = true;
    first_ = key;
    shared_ = key.size();
    return;
  }
  const size_t most = std::min(shared_, key.size());
  size_t same = 0;
  if (most > 0 && std::memcmp(first_.data(), key.data(), most) == 0) {
    same = most;
  } else {
    while (same < most && first_[same] == key[same]) ++same;
  }
  shared_ = same;
}

uint64_t KeyDigest::Digest(std::string_view key) const {
  // A shorter key is filled with zeros. So equal digests say nothing, and the keys are compared in
  // full.
  key.remove_prefix(shared_);
  uint64_t v = 0;
  std::memcpy(&v, key.data(), std::min(key.size(), sizeof v));
  return be64toh(v);
}

}  // namespace cairn::mvcc
