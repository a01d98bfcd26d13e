// OnceApplier: applies a command with a request id at most once, and answers its repetitions
// (request_records.h). It comes before the guard and the alarms, because a repetition must not be
// refused as if the write had not happened.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "src/cluster/apply/kind_applier.h"
#include "src/services/etcd/state/appliers/guard_applier.h"
#include "src/services/etcd/state/request_records.h"
#include "src/services/etcd/state/txn/late_txn.h"

namespace cairn::etcd {

class OnceApplier {
 public:
  // `late` and `past` are those of the chain's KvApplier.
  OnceApplier(GuardApplier& chain, std::unique_ptr<LateTxn>& late, Past*& past)
      : chain_(chain), late_(late), collected_(past) {}

  RequestRecords& records() { return records_; }
  // For kOnce and kForgetRequests.
  Result<std::string> Apply(apply::Context& context, command::Kind kind, std::string_view body);

 private:
  Result<std::string> Repeat(apply::Context& context, const RequestRecords::Record& record);
  Result<std::string> RepeatPut(apply::Context& context, const Past& past) const;
  Result<std::string> Record(apply::Context& context, Result<std::string> reply);

  GuardApplier& chain_;
  std::unique_ptr<LateTxn>& late_;
  Past*& collected_;
  RequestRecords records_;
  // Of the entry that is being applied:
  GuardedCommand command_;
  Past past_;
  bool reply_wanted_ = false;
};

}  // namespace cairn::etcd
