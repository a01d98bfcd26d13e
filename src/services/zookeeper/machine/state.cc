#include "src/services/zookeeper/machine/state.h"

#include <openssl/sha.h>

#include <utility>

#include "src/base/fields.h"
#include "src/base/wire.h"
#include "src/cluster/apply/skip.h"
#include "src/services/zookeeper/machine/saved_record.h"

namespace cairn::zookeeper {
namespace {

constexpr std::string_view kNumbersRecord = "zk/numbers";
constexpr std::string_view kEnsembleRecord = "zk/ensemble";
// A key of etcd's takes about as long as this many of RecordTxn's units.
constexpr size_t kWorkForAKey = 6;
// More zxids than a cluster uses between a backup and its restore. Release 0.5.0 relies on this. But
// a tree that has skipped by the clock must not get ahead of it.
constexpr uint64_t kZxidsSkippedByRestore = uint64_t{1} << 42;

}  // namespace

void Fields(auto& io, Is<State::Numbers> auto& v) {
  io(v.tree.zxid_base, v.tree.nodes, v.tree.quota_nodes, v.importer);
}

std::string SavedRecord(std::string_view name, std::string_view value) {
  if (name == kNumbersRecord) {
    WireReader r(value);
    std::string record;
    const uint64_t base = r.Varint();
    WireWriter(&record).Varint(base < apply::kLeastClockToken ? base + kZxidsSkippedByRestore
                                                              : base);
    return record.append(r.rest());
  }
  Ensemble ensemble;
  if (name != kEnsembleRecord || !Decode(value, &ensemble)) return std::string(value);
  ensemble.servers.clear();
  // The passwords of sessions depend on the secret, and its hash tells nothing about them.
  std::array<unsigned char, SHA256_DIGEST_LENGTH> hash{};
  SHA256(reinterpret_cast<const unsigned char*>(ensemble.secret.data()), ensemble.secret.size(),
         hash.data());
  ensemble.secret.assign(hash.begin(), hash.end());
  return Encode(ensemble);
}

Status State::Load(const mvcc::Store& store) {
  const std::optional<std::string> record = store.System(kNumbersRecord);
  if (!record) return OkStatus();
  const bool sound = codec::Decode(*record, numbers) &&
                     Decode(store.System(kEnsembleRecord).value_or(""), &ensemble);
  saved_ = numbers;
  return sound ? OkStatus() : DamagedRecord();
}

void State::SaveEnsemble() { tree.txn().raw().SetSystem(kEnsembleRecord, Encode(ensemble)); }

void State::EndEntry(apply::Context& context) {
  RecordTxn& txn = tree.txn();
  txn.WriteDeferred();
  if (!txn.failure().ok()) {
    context.store_failure = txn.failure();
    return;
  }
  context.stats.operations.puts += txn.totals().puts;
  context.stats.operations.put_bytes += txn.totals().put_bytes;
  if (std::exchange(saved_, numbers) == numbers) return;
  context.txn().SetSystem(kNumbersRecord, codec::Encode(numbers));
}

replica::StateMachine::Reply Job::Go(apply::Context& context) {
  RecordTxn& txn = state_.tree.txn();
  const size_t until = txn.totals().work + context.slice_keys * kWorkForAKey;
  while (txn.failure().ok() && Step()) {
    txn.AddWork(0);
    if (txn.totals().work >= until) return std::nullopt;
  }
  state_.EndEntry(context);
  return std::move(reply_);
}

}  // namespace cairn::zookeeper
