// CatalogWrites: applies the writes of one command. Each makes all its checks before its first
// change, because a transaction cannot be undone.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "proto/cairn/objects.pb.h"
#include "src/objects/catalog/bodies.h"
#include "src/objects/catalog/preconditions.h"
#include "src/objects/catalog/records.h"
#include "src/objects/catalog/versions.h"
#include "src/objects/ledger/ledger.h"

namespace cairn::objects {

class CatalogWrites {
 public:
  // `full`: the alarm NOSPACE is raised.
  CatalogWrites(CatalogRecords& records, Ledger& ledger, const catalogpb::Batch& batch, bool full)
      : records_(records),
        ledger_(ledger),
        bodies_(ledger, SessionId(batch.session())),
        now_(batch.time()),
        reached_(std::max<int64_t>(batch.reached(), 0)),
        predates_format6_(!batch.strict_rights()),
        full_(full) {}

  // It moves parts out of `write`.
  catalogpb::Outcome Apply(catalogpb::Write& write, catalogpb::WriteReply* reply);

 private:
  using Outcome = catalogpb::Outcome;
  using Write = catalogpb::Write;
  using Reply = catalogpb::WriteReply;

  Outcome AddAccessKey(catalogpb::AccessKey& key);
  Outcome RemoveAccessKey(const std::string& id_or_name);
  Outcome ReplaceAccessKey(catalogpb::AccessKey& key);
  Outcome SetAccessBlock(Preconditions& preconditions, const Write& write);
  Outcome SetOwnership(Preconditions& preconditions, const Write& write);
  Outcome SetQuota(Preconditions& preconditions, const Write& write);
  Outcome CreateBucket(Preconditions& preconditions, const Write& write);
  Outcome DeleteBucket(Preconditions& preconditions, const Write& write);
  Outcome SetVersioning(Preconditions& preconditions, const Write& write);
  Outcome SetSetting(Preconditions& preconditions, const Write& write);
  Outcome SetPolicy(Preconditions& preconditions, const Write& write);
  Outcome Put(Preconditions& preconditions, Write& write, Reply* reply);
  Outcome Delete(Preconditions& preconditions, const Write& write, Reply* reply);
  Outcome DeleteOne(Preconditions& preconditions, const Write& write,
                    const catalogpb::Delete::Target& target, catalogpb::Object* version);
  Outcome SetTags(Preconditions& preconditions, Write& write, Reply* reply);
  Outcome SetLockRule(Preconditions& preconditions, const Write& write);
  Outcome SetLock(Preconditions& preconditions, const Write& write);
  Outcome Expire(Preconditions& preconditions, const Write& write);
  Outcome CreateUpload(Preconditions& preconditions, Write& write, Reply* reply);
  Outcome PutPart(Preconditions& preconditions, Write& write, Reply* reply);
  Outcome Complete(Preconditions& preconditions, Write& write, Reply* reply);
  Outcome Abort(Preconditions& preconditions, const Write& write);

  Unlock UnlockOf(Preconditions& preconditions, const Write& write, std::string_view key) const;
  void NoteRecord(Preconditions& preconditions, const Write& write, uint64_t hash,
                  const Reply& reply);
  // These change the sums in preconditions.bucket, which the caller saves.
  KeyVersions VersionsOf(Preconditions& preconditions, const Write& write, std::string_view key);
  void Publish(Preconditions& preconditions, const Write& write, catalogpb::ObjectRecord& record,
               Reply* reply);
  // Removes the older versions and markers of a key, at most `budget`. False: some are left.
  bool RemoveHistory(Preconditions& preconditions, const Write& write, std::string_view key,
                     int* budget);
  // As KeyVersions::Delete of preconditions.object, and KeyVersions::Remove, with their events.
  catalogpb::Object DeleteLatest(Preconditions& preconditions, const Write& write,
                                 std::string_view key);
  bool RemoveVersion(Preconditions& preconditions, const Write& write, std::string_view key,
                     const catalogpb::ObjectRecord& version, Unlock unlock);
  void EndUpload(Preconditions& preconditions, bool completed);

  CatalogRecords& records_;
  Ledger& ledger_;
  Bodies bodies_;
  const int64_t now_;
  const int64_t reached_;
  const bool predates_format6_;
  const bool full_;
};

}  // namespace cairn::objects
