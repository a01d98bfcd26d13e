// MidwayScan: scans the store as it was between two changes of a transaction that has since been
// committed. It reads the state before the transaction and adds the changes made up to that point.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "src/env/executor.h"
#include "src/services/etcd/state/range/range_answer.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

class MidwayScan final : public mvcc::RangeScan {
 public:
  // `before` must be at the revision before the transaction, and nothing else may use it meanwhile.
  // The transaction's changes are read on demand and count against `budget`.
  MidwayScan(mvcc::Store& store, env::Executor& executor, std::shared_ptr<mvcc::RangeScan> before,
             std::shared_ptr<IndexBudget> budget);
  ~MidwayScan() override;
  // Announces that `keys` will be read after the first `changes` changes. Only the changes that
  // such a range shows are kept. Announce all ranges before the first Restart, in the order of
  // reading.
  void Expect(const mvcc::KeyRange& keys, int64_t changes);
  // Moves to the state after the first `changes` changes. It can only move forward. Restart must be
  // called next.
  void MoveTo(int64_t changes) { changes_ = changes; }

  Result<bool> Step(size_t max_keys, size_t max_bytes, mvcc::Visitor visit) override;
  const mvcc::RangeSummary& summary() const override { return summary_; }
  int64_t revision() const override { return revision_; }
  void Restart(const mvcc::RangeSpec& spec) override;
  void AvoidWaiting() override { before_->AvoidWaiting(); }
  bool cold() const override { return before_->cold(); }
  bool ReadAhead(env::Task done) override { return before_->ReadAhead(std::move(done)); }

 private:
  struct Changed {
    bool deleted = false;
    std::string value;
    mvcc::KeyValue kv;  // without key and value
  };
  using ChangedKeys = std::map<std::string, Changed, std::less<>>;

  // A change of `key` can be skipped if at least this many changes come before it.
  int64_t NeededUntil(std::string_view key) const;
  // True when all changes are loaded.
  Result<bool> LoadStep(size_t max_bytes);
  // Visits the changed keys before `key`, or all remaining ones if it is null.
  void VisitChanged(const std::string_view* key, mvcc::Visitor visit);
  void VisitOne(ChangedKeys::const_iterator changed, mvcc::Visitor visit);
  void Visit(const mvcc::KeyValue& kv, mvcc::Visitor visit);

  mvcc::Store& store_;
  env::Executor& executor_;
  const int64_t revision_;
  int64_t changes_ = 0;
  BudgetShare share_;
  size_t bytes_ = 0;
  const std::unique_ptr<mvcc::ChangesHold> hold_;
  mvcc::Revision next_;  // the next change to load
  // From each of these keys up to the next: what NeededUntil returns. Below the first key: 0.
  std::map<std::string, int64_t, std::less<>> needed_until_;
  ChangedKeys changed_;
  const std::shared_ptr<mvcc::RangeScan> before_;

  // The spec, without its keys.
  mvcc::RangeSpec spec_;
  ChangedKeys::const_iterator at_, end_;  // changed keys in the range that are not visited yet
  bool placed_ = false;                   // at_ and end_ are valid
  std::string from_, to_;                 // empty: no end
  int64_t visited_ = 0;
  mvcc::RangeSummary summary_;
};

}  // namespace cairn::etcd
