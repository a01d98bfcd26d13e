#include "src/store/mvcc/scan.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"

namespace cairn::mvcc {
namespace {

constexpr std::string_view kEndless("\0", 1);

class RangeScanImpl final : public RangeScan {
 public:
  RangeScanImpl(const ReadView& view, Pins& pins, const RangeSpec& spec, int64_t revision,
                KnownCounts known)
      : view_(view), revision_(revision), pin_(pins, revision), known_(std::move(known)) {
    if (known_.part.has_value()) {
      known_from_ = spec.keys.key;
      known_to_ = spec.keys.range_end;
    }
    Restart(spec);
  }

  void Restart(const RangeSpec& spec) override {
    spec_ = spec;
    from_ = spec.keys.key;
    to_ = spec.keys.range_end == kEndless ? std::string_view() : spec.keys.range_end;
    done_ = !spec.keys.range_end.empty() && !to_.empty() && to_ <= from_;
    covers_all_ = CoversAllKeys(spec.keys);
    if (spec.keys.range_end.empty()) to_ = from_ + '\0';
    part_ = known_.part.has_value() && spec.keys.key == known_from_ &&
                    spec.keys.range_end == known_to_ && (spec.count_only || !HasBounds(spec))
                ? &*known_.part
                : nullptr;
    counted_in_part_ = 0;
    walked_ = 0;
    first_ = from_;
    spec_.keys = {};  // these bytes are the caller's
    summary_ = {};
    visited_ = 0;
    page_end_.clear();
    page_to_ = to_;
  }

  Result<bool> Step(size_t max_keys, size_t max_bytes, Visitor visit) override {
    if (done_) return false;
    max_keys = std::max(max_keys, Moves::kLeast);
    if (!OrderSome(view_, revision_, max_keys)) return true;
    Status s = Visiting() ? VisitSome(max_keys, max_bytes, visit) : CountSome(max_keys);
    if (!s.ok()) return s;
    if (done_ && !page_end_.empty() && summary_.count > counted_at_page_end_) {
      (*known_.on_page)(revision_, page_end_, page_to_, summary_.count - counted_at_page_end_);
    }
    return !done_;
  }

  const RangeSummary& summary() const override { return summary_; }
  int64_t revision() const override { return revision_; }

 private:
  bool Visiting() const {
    return !spec_.count_only && (spec_.limit == 0 || visited_ < spec_.limit);
  }
  WalkOver ForCounting() const {
    return revision_ >= view_.files_may_reach ? WalkOver::kLatest : WalkOver::kVersions;
  }

  Status VisitSome(size_t max_keys, size_t max_bytes, Visitor visit) {
    KeyWalk walk(view_, spec_.keys_only ? ForCounting() : WalkOver::kVersions, revision_, from_,
                 to_, max_keys);
    size_t bytes = 0;
    for (; walk.Valid() && Visiting() && (bytes == 0 || bytes < max_bytes); walk.Next()) {
      ++summary_.count;
      if (part_ != nullptr && walk.key() >= part_->from) ++counted_in_part_;
      if (!walk.Passes(spec_) || !(spec_.keys_only ? walk.LoadMeta() : walk.LoadValue())) continue;
      const std::string_view value = spec_.keys_only ? std::string_view() : walk.value();
      visit(ToKeyValue(walk.key(), walk.mod(), walk.meta(), value));
      bytes += walk.key().size() + value.size();
      ++visited_;
      if (!Visiting() && known_.on_page != nullptr) {
        page_end_.assign(walk.key()).push_back('\0');
        counted_at_page_end_ = summary_.count;
      }
    }
    return GoOn(walk);
  }

  // The rest is only counted, and searched for one more key that passes.
  Status CountSome(size_t max_keys) {
    if (known_.total.has_value() && covers_all_ && (spec_.count_only || !HasBounds(spec_))) {
      summary_.more = !spec_.count_only && *known_.total > summary_.count;
      summary_.count = *known_.total;
      done_ = true;
      return OkStatus();
    }
    // The walk counts up to the known part, or goes on after it.
    if (part_ != nullptr && !part_->to.empty() && from_ >= part_->to) part_ = nullptr;
    if (part_ != nullptr && from_ >= part_->from) {
      TakePart();
      if (done_) return OkStatus();
    }
    const std::string_view to = part_ != nullptr ? std::string_view(part_->from) : to_;
    KeyWalk walk(view_, ForCounting(), revision_, from_, to, max_keys);
    const size_t walked_before = walked_;
    for (; walk.Valid(); walk.Next()) {
      ++summary_.count;
      ++walked_;
      if (!spec_.count_only && !summary_.more) summary_.more = walk.Passes(spec_);
    }
    if (walk.paused()) walked_ = walked_before + max_keys;  // deleted keys cost as much
    Status s = GoOn(walk);
    if (!s.ok() || !done_) return s;
    if (part_ != nullptr) {
      done_ = false;
      from_ = part_->from;
    } else if (walked_ > known_.long_count && known_.on_long_count != nullptr) {
      (*known_.on_long_count)(first_, to_);
    }
    return s;
  }

  // Keys of the part that have been visited are counted already.
  void TakePart() {
    const int64_t rest = part_->keys - counted_in_part_;
    summary_.count += rest;
    summary_.more |= !spec_.count_only && rest > 0;
    from_ = part_->to;
    done_ = part_->to.empty();
    part_ = nullptr;
  }

  // The next piece begins where this one stopped.
  Status GoOn(const KeyWalk& walk) {
    if (walk.Valid()) {
      from_ = walk.key();
      return OkStatus();
    }
    if (walk.paused()) {
      from_ = walk.resume_key();
      return OkStatus();
    }
    done_ = true;
    return walk.status();
  }

  const ReadView& view_;
  const int64_t revision_;
  const Pins::Pin pin_;
  const KnownCounts known_;
  std::string known_from_, known_to_;       // the range that known_.part belongs to
  const KeyCounts::Known* part_ = nullptr;  // not counted yet, or null
  int64_t counted_in_part_ = 0;
  size_t walked_ = 0;  // keys that were only counted
  RangeSpec spec_;     // without its keys
  std::string first_;
  std::string from_;  // the next key, or one before it
  std::string to_;    // empty: no end
  bool covers_all_ = false;
  bool done_ = false;
  int64_t visited_ = 0;
  RangeSummary summary_;
  std::string page_end_;  // where the next page begins; empty: the limit is not reached
  std::string page_to_;
  int64_t counted_at_page_end_ = 0;
};

}  // namespace

bool OrderSome(const ReadView& view, int64_t revision, size_t max_keys) {
  for (Window* window : view.windows) {
    if (window->base_revision() >= revision) break;
    if (!window->OrderSome(revision, max_keys)) return false;
  }
  return true;
}

std::unique_ptr<ChangesHold> NewChangesHold(Pins& pins, int64_t revision) {
  class Hold final : public ChangesHold {
   public:
    Hold(Pins& p, int64_t at) : pin_(p, at), revision_(at) {}
    int64_t revision() const override { return revision_; }

   private:
    const Pins::Pin pin_;
    const int64_t revision_;
  };
  return std::make_unique<Hold>(pins, revision);
}

std::unique_ptr<RangeScan> NewRangeScan(const ReadView& view, Pins& pins, const RangeSpec& spec,
                                        int64_t revision, KnownCounts known) {
  return std::make_unique<RangeScanImpl>(view, pins, spec, revision, std::move(known));
}

}  // namespace cairn::mvcc
