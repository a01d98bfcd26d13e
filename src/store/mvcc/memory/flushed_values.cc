#include "src/store/mvcc/memory/flushed_values.h"

#include <algorithm>
#include <utility>

#include "src/base/prefetch.h"

namespace cairn::mvcc {
namespace {

// More than a busy turn of the loop writes.
constexpr size_t kCopiedVersions = 4096, kCopiedBytes = 1 << 20;
constexpr size_t kStatesAhead = 8;

}  // namespace

void FlushedValues::Offer(std::unique_ptr<Window>& window) {
  if (windows_left_ == 0 || window->versions().empty()) return;
  --windows_left_;
  timer_.Cancel();
  window_ = std::move(window);
  next_ = 0;
  view_.table->KeepAbove(window_->base_revision());
  CopySome();
}

void FlushedValues::CopySome() {
  const std::vector<const Version*>& versions = window_->versions();
  const size_t end = std::min(versions.size(), next_ + kCopiedVersions);
  for (size_t bytes = 0; next_ < end && bytes < kCopiedBytes; ++next_) {
    if (next_ + kStatesAhead < end) PrefetchLine(versions[next_ + kStatesAhead]->state);
    const Version& version = *versions[next_];
    auto* state = const_cast<KeyState*>(version.state);  // constant only for the flush's thread
    if (!version.live() || state->mod() != version.revision() || state->has_copy) continue;
    view_.values->Add(state, version.value());
    bytes += version.value_size;
  }
  if (next_ < versions.size()) {
    timer_.At(executor_.NowExact() + env::microseconds(1), [this] { CopySome(); });
    return;
  }
  window_.reset();
  view_.table->KeepAbove(INT64_MAX);
}

}  // namespace cairn::mvcc
