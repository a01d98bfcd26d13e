// ReadView: the data that a request can read. By itself, a request reads the store. Inside an entry
// that is being applied, it reads the entry's transaction with the changes made so far.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "src/base/status.h"
#include "src/services/etcd/state/outcome.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

class ReadView {
 public:
  // Like mvcc::Store::Range. Refused if the revision does not exist. Any later error means that the
  // files could not be read.
  Outcome Range(const mvcc::RangeSpec& spec, mvcc::RangeSummary* summary, mvcc::Visitor visit) {
    if (Status status = CheckRevision(spec.revision); !status.ok()) {
      return Outcome::Refused(std::move(status));
    }
    ++ranges_;
    Result<mvcc::RangeSummary> read = Read(spec, visit);
    if (!read.ok()) return Outcome::StoreFailed(read.status());
    *summary = *read;
    return {};
  }
  // Like mvcc::Store::CheckRevision. Reads no data.
  virtual Status CheckRevision(int64_t revision) const = 0;
  // The revision for an answer that is given now.
  virtual int64_t revision() const = 0;
  // The number of ranges read through this view, for metrics.
  uint64_t ranges() const { return ranges_; }

 protected:
  ~ReadView() = default;

 private:
  virtual Result<mvcc::RangeSummary> Read(const mvcc::RangeSpec& spec, mvcc::Visitor visit) = 0;

  uint64_t ranges_ = 0;
};

class StoreView final : public ReadView {
 public:
  // kNever: a range of a single key fails instead of waiting for the disk, and `would_wait` is then
  // true.
  enum class Waits : uint8_t { kIfNeedBe, kNever };
  // After `most_bytes` of values, further ranges fail, and `too_much` is then true.
  explicit StoreView(mvcc::Store& store, Waits waits = Waits::kIfNeedBe,
                     size_t most_bytes = SIZE_MAX)
      : store_(store), waits_(waits), most_bytes_(most_bytes) {}
  bool would_wait() const { return would_wait_; }
  bool too_much() const { return too_much_; }
  Status CheckRevision(int64_t revision) const override { return store_.CheckRevision(revision); }
  int64_t revision() const override { return store_.revision(); }

 private:
  Result<mvcc::RangeSummary> Read(const mvcc::RangeSpec& spec, mvcc::Visitor visit) override {
    too_much_ = shown_bytes_ > most_bytes_;
    if (too_much_) return Status(StatusCode::kUnavailable, "too much to read at once");
    const auto show = [&](const mvcc::KeyValue& kv) {
      shown_bytes_ += kv.value.size();
      visit(kv);
    };
    if (waits_ == Waits::kIfNeedBe || !spec.keys.range_end.empty()) {
      return store_.Range(spec, show);
    }
    const Result<std::optional<mvcc::RangeSummary>> now = store_.RangeNow(spec, show);
    if (!now.ok()) return now.status();
    if (now->has_value()) return **now;
    would_wait_ = true;
    return Status(StatusCode::kUnavailable, "the read would have to wait for the disk");
  }

  mvcc::Store& store_;
  const Waits waits_;
  const size_t most_bytes_;
  size_t shown_bytes_ = 0;
  bool would_wait_ = false, too_much_ = false;
};

class TxnView final : public ReadView {
 public:
  explicit TxnView(mvcc::WriteTxn& txn) : txn_(txn) {}
  Status CheckRevision(int64_t revision) const override { return txn_.CheckRevision(revision); }
  int64_t revision() const override { return txn_.revision(); }

 private:
  Result<mvcc::RangeSummary> Read(const mvcc::RangeSpec& spec, mvcc::Visitor visit) override {
    return txn_.Range(spec, visit);
  }

  mvcc::WriteTxn& txn_;
};

}  // namespace cairn::etcd
