#include "src/store/mvcc/scan.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"

namespace cairn::mvcc {
namespace {

constexpr std::string_view kEndless("\0", 1);

class RangeScanImpl final : public RangeScan {
 public:
  RangeScanImpl(const ReadView& view, Pins& pins, ScanWorkers& workers, const RangeSpec& spec,
                int64_t revision, KnownCounts known)
      : view_(view),
        workers_(workers),
        revision_(revision),
        pin_(pins, revision),
        known_(std::move(known)) {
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
    missed_ = false;
    ahead_.reset();
  }

  Result<bool> Step(size_t max_keys, size_t max_bytes, Visitor visit) override {
    if (done_) return false;
    if (ahead_ && ahead_->reading()) return true;
    if (ahead_ && !ahead_->status().ok()) return ahead_->status();
    max_keys = std::max(max_keys, Moves::kLeast);
    if (!OrderSome(view_, revision_, max_keys)) return true;
    wait_ = std::exchange(missed_, false) ? Wait::kYes : usual_wait_;
    Status s = Visiting() ? VisitSome(max_keys, max_bytes, visit) : CountSome(max_keys);
    if (!s.ok()) return s;
    if (done_ && !page_end_.empty() && summary_.count > counted_at_page_end_) {
      (*known_.on_page)(revision_, page_end_, page_to_, summary_.count - counted_at_page_end_);
    }
    return !done_;
  }

  const RangeSummary& summary() const override { return summary_; }
  int64_t revision() const override { return revision_; }

  void AvoidWaiting() override { usual_wait_ = Wait::kNo; }
  bool cold() const override { return missed_ || (ahead_ && ahead_->reading()); }
  bool ReadAhead(env::Task done) override {
    if (!cold()) return false;
    if (std::exchange(missed_, false)) {
      if (!ahead_) ahead_.emplace(workers_, view_, revision_);
      RangeSpec rest = spec_;
      rest.count_only = !Visiting();
      if (rest.limit > 0) rest.limit -= visited_;
      ahead_->Read(rest, NextOver(), from_, NextEnd());
    }
    ahead_->Await(std::move(done));
    return true;
  }

 private:
  bool Visiting() const {
    return !spec_.count_only && (spec_.limit == 0 || visited_ < spec_.limit);
  }
  WalkOver NextOver() const {
    const bool needs_values = Visiting() && !spec_.keys_only;
    return !needs_values && revision_ >= view_.files_may_reach ? WalkOver::kLatest
                                                               : WalkOver::kVersions;
  }
  // A count goes up to the known part, and later goes on after it.
  std::string_view NextEnd() const { return !Visiting() && part_ != nullptr ? part_->from : to_; }
  KeyWalk NextWalk(size_t max_keys) const {
    return {view_,
            NextOver(),
            revision_,
            from_,
            NextEnd(),
            max_keys,
            ahead_ ? ahead_->Take(from_) : nullptr,
            wait_};
  }
  bool WouldWait(const KeyWalk& walk) const {
    return wait_ == Wait::kNo && walk.status().code() == StatusCode::kUnavailable;
  }

  Status VisitSome(size_t max_keys, size_t max_bytes, Visitor visit) {
    KeyWalk walk = NextWalk(max_keys);
    size_t bytes = 0;
    for (; walk.Valid() && Visiting() && (bytes == 0 || bytes < max_bytes); walk.Next()) {
      const bool shown =
          walk.Passes(spec_) && (spec_.keys_only ? walk.LoadMeta() : walk.LoadValue());
      if (!walk.Valid()) break;
      ++summary_.count;
      if (part_ != nullptr && walk.key() >= part_->from) ++counted_in_part_;
      // A walk that would have to wait no longer knows where it is.
      if (wait_ == Wait::kNo) from_.assign(walk.key()).push_back('\0');
      if (!shown) continue;
      const std::string_view value = spec_.keys_only ? std::string_view() : walk.value();
      visit(ToKeyValue(walk.key(), walk.mod(), walk.meta(), value));
      bytes += walk.key().size() + value.size();
      ++visited_;
      if (!Visiting() && known_.on_page != nullptr) {
        page_end_.assign(walk.key()).push_back('\0');
        counted_at_page_end_ = summary_.count;
      }
    }
    if (!WouldWait(walk)) return GoOn(walk);
    done_ = !to_.empty() && from_ >= to_;
    missed_ = !done_ && Visiting();  // the count may not need the files
    return OkStatus();
  }

  // The rest is only counted, and searched for one more key that passes.
  Status CountSome(size_t max_keys) {
    if (known_.total.has_value() && covers_all_ && (spec_.count_only || !HasBounds(spec_))) {
      summary_.more = !spec_.count_only && *known_.total > summary_.count;
      summary_.count = *known_.total;
      done_ = true;
      return OkStatus();
    }
    if (part_ != nullptr && !part_->to.empty() && from_ >= part_->to) part_ = nullptr;
    if (part_ != nullptr && from_ >= part_->from) {
      TakePart();
      if (done_) return EndCount();
    }
    KeyWalk walk = NextWalk(max_keys);
    const RangeSummary before = summary_;
    const size_t walked_before = walked_;
    for (; walk.Valid(); walk.Next()) {
      ++summary_.count;
      ++walked_;
      if (!spec_.count_only && !summary_.more) summary_.more = walk.Passes(spec_);
    }
    if (WouldWait(walk)) {
      summary_ = before;
      walked_ = walked_before;
      missed_ = true;
      return OkStatus();
    }
    if (walk.paused()) walked_ = walked_before + max_keys;  // deleted keys cost as much
    Status s = GoOn(walk);
    if (!s.ok() || !done_) return s;
    if (part_ == nullptr) return EndCount();
    done_ = false;
    from_ = part_->from;
    return s;
  }
  Status EndCount() const {
    if (walked_ > known_.long_count && known_.on_long_count != nullptr)
      (*known_.on_long_count)(first_, to_);
    return OkStatus();
  }

  // Keys of the part that have been visited are counted already.
  void TakePart() {
    const int64_t rest = part_->keys - counted_in_part_;
    summary_.count += rest;
    summary_.more |= !spec_.count_only && rest > 0;
    from_ = part_->to;
    done_ = part_->to.empty() || (!to_.empty() && from_ >= to_);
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
  ScanWorkers& workers_;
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
  Wait usual_wait_ = Wait::kYes, wait_ = Wait::kYes;  // the latter is that of this step
  bool missed_ = false;                               // the last step would have had to wait
  std::optional<ScanAhead> ahead_;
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

std::unique_ptr<RangeScan> NewRangeScan(const ReadView& view, Pins& pins, ScanWorkers& workers,
                                        const RangeSpec& spec, int64_t revision,
                                        KnownCounts known) {
  return std::make_unique<RangeScanImpl>(view, pins, workers, spec, revision, std::move(known));
}

}  // namespace cairn::mvcc
