#include "src/objects/catalog/machine.h"

#include <string>
#include <string_view>
#include <utility>

#include "src/cluster/apply/common_commands.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/deferred_work.h"
#include "src/objects/catalog/keys.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/records.h"
#include "src/objects/catalog/removed_users.h"
#include "src/objects/catalog/writes.h"
#include "src/objects/ledger/following.h"
#include "src/objects/ledger/ledger.h"
#include "src/store/auth/closing.h"

namespace cairn::objects {
namespace {

// Far from the limits of int64_t, so that times can be added and subtracted.
bool IsTime(int64_t millis) { return millis >= 0 && millis < int64_t{1} << 60; }

// A backup and a recovery need these commands, and both are likely under the alarm CORRUPT.
bool OnlyKeepsBytes(command::Kind kind, std::string_view body) {
  pb::LedgerCommand command;
  if (kind != kLedgerCommand || !ParseRecord(body, &command)) return false;
  return command.hold().until_ms() != 0 ||
         (command.has_resume() && command.resume().cluster() == 0);
}

class FilesMachine final : public apply::KindApplier {
 public:
  FilesMachine(mvcc::Store& store, lease::Lessor& lessor, alarm::Alarms& alarms,
               std::unique_ptr<Ledger> ledger)
      : store_(store), alarms_(alarms), common_(alarms, lessor), ledger_(std::move(ledger)) {}

  Result<std::string> Apply(apply::Context& context, command::Kind kind,
                            std::string_view body) override {
    if (kind == auth::kClusterUsersOfFiles) return TakeUsers(context, body);
    const bool own = kind == kCatalogBatch || kind == kCatalogSweep;
    if (!own && !Ledger::Takes(kind) && kind != kFollowCommand)
      return common_.Apply(context, kind, body);
    if (alarms_.IsRaised(alarm::Type::kCorrupt) && !OnlyKeepsBytes(kind, body)) {
      return apply::CorruptCluster();
    }
    if (!own) return ledger_->Apply(context, kind, body);
    return kind == kCatalogBatch ? ApplyBatch(context, body) : ApplySweep(context, body);
  }

  void Expect(command::Kind kind, std::string_view body) override {
    if (kind != kCatalogBatch || !store_.expects() || !ParseRecord(body, &batch_)) return;
    CatalogRecords records(store_, /*waits=*/false);
    catalogpb::Bucket bucket;
    for (const catalogpb::Write& write : batch_.writes()) {
      if (write.bucket() != bucket.name() && !records.FindBucket(write.bucket(), &bucket)) continue;
      if (write.has_put() || write.has_complete()) {
        store_.Expect(catalog_keys::Object(bucket.id(), write.key()));
      }
      for (const catalogpb::Delete::Target& target : write.delete_objects().targets()) {
        store_.Expect(catalog_keys::Object(bucket.id(), target.key()));
      }
    }
  }

  bool PassesFence(command::Kind kind, std::string_view body) const override {
    return kind == auth::kClusterUsersOfFiles || LedgerPassesFence(store_, kind, body);
  }

  Ledger& ledger() { return *ledger_; }
  auth::Directory*& directory() { return directory_; }

 private:
  Result<std::string> ApplyBatch(apply::Context& context, std::string_view body) {
    if (!ParseRecord(body, &batch_) || !IsTime(batch_.time())) return command::Malformed();
    size_t weight = 0;
    for (const catalogpb::Write& write : batch_.writes()) weight += WeightOf(write);
    if (weight > kMaxBatchWeight) return command::Malformed();

    CatalogRecords records = Begin(context);
    records.directory = directory_;
    records.now = batch_.time();
    CatalogWrites writes(records, *ledger_, batch_, alarms_.IsRaised(alarm::Type::kNoSpace));
    replies_.Clear();
    for (catalogpb::Write& write : *batch_.mutable_writes()) {
      catalogpb::WriteReply* reply = replies_.add_replies();
      reply->set_outcome(writes.Apply(write, reply));
    }
    End(context, records);
    return context.reply_wanted ? replies_.SerializeAsString() : std::string();
  }

  Result<std::string> ApplySweep(apply::Context& context, std::string_view body) {
    catalogpb::Sweep sweep;
    if (!ParseRecord(body, &sweep) || !IsTime(sweep.time())) return command::Malformed();
    CatalogRecords records = Begin(context);
    DoDeferredWork(store_, records, *ledger_, sweep.time());
    End(context, records);
    return std::string();
  }

  Result<std::string> TakeUsers(apply::Context& context, std::string_view copy) {
    if (directory_ == nullptr) return command::Unknown();
    CatalogRecords records = Begin(context);
    // A standby's catalog must stay that of the other site. It catches up after a promotion.
    const auto review = [&] {
      if (directory_->cluster() != nullptr && !alarms_.IsRaised(alarm::Type::kFenced))
        ForgetRemovedUsers(*directory_->cluster(), store_, context.txn(), records);
    };
    review();  // the present copy may have come with the older command
    const bool taken = directory_->TakeCopy(context.txn(), copy);
    review();
    End(context, records);
    if (!taken) return command::Malformed();
    return std::string();
  }

  CatalogRecords Begin(apply::Context& context) {
    ledger_->Begin(context.txn());
    return {store_, context.txn(), context.stats.operations};
  }

  void End(apply::Context& context, CatalogRecords& records) {
    records.Note(ledger_->End());
    context.store_failure = records.End();
  }

  mvcc::Store& store_;
  const alarm::Alarms& alarms_;
  apply::CommonApplier common_;
  const std::unique_ptr<Ledger> ledger_;
  auth::Directory* directory_ = nullptr;
  // Kept, so that the next entry reuses their memory.
  catalogpb::Batch batch_;
  catalogpb::BatchReply replies_;
};

}  // namespace

Result<std::unique_ptr<apply::KindApplier>> NewMachine(mvcc::Store& store, lease::Lessor& lessor,
                                                       alarm::Alarms& alarms) {
  Result<std::unique_ptr<Ledger>> ledger = Ledger::Open(store, lessor);
  if (!ledger.ok()) return ledger.status();
  store.ExpectReadsBeforeWrites();
  return std::unique_ptr<apply::KindApplier>(
      std::make_unique<FilesMachine>(store, lessor, alarms, *std::move(ledger)));
}

auth::Directory*& DirectoryOf(apply::KindApplier& machine) {
  return static_cast<FilesMachine&>(machine).directory();
}

Ledger& LedgerOf(apply::KindApplier& machine) {
  return static_cast<FilesMachine&>(machine).ledger();
}

}  // namespace cairn::objects
