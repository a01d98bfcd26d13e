// ImportApplier: applies the pieces of import.h in a shard that is not open yet.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "src/cluster/apply/context.h"
#include "src/services/sharding/state/import.h"
#include "src/store/lease/lessor.h"

namespace cairn::sharding {

// The record with Import::base. It stays when the shard opens.
inline constexpr std::string_view kImportBaseKey = "import/base";

// Lets a shard's keys use the lease. Only an item ends it.
void LearnLease(lease::Lessor& lessor, mvcc::WriteTxn& txn, int64_t id);

class ImportApplier {
 public:
  explicit ImportApplier(lease::Lessor& lessor) : lessor_(lessor) {}
  Status Load(mvcc::Store& store);

  Result<std::string> Apply(apply::Context& context, std::string_view body);
  // Ends the import, in slices. It forgets the leases without keys: some of them have ended, and
  // stamps name the others again.
  Result<std::string> End(apply::Context& context);

 private:
  class Adding;

  bool IsInOrder(const Import& piece) const;
  void DropKept(mvcc::WriteTxn& txn);
  std::string Progress(const apply::Context& context) const;

  lease::Lessor& lessor_;
  int64_t base_ = 0;
  std::vector<std::string> kept_;
};

}  // namespace cairn::sharding
