// CatalogWrites: applies the writes of one command. Each makes all its checks before its first
// change, because a transaction cannot be undone.
#pragma once

#include <cstdint>
#include <string_view>

#include "proto/cairn/objects.pb.h"
#include "src/objects/catalog/bodies.h"
#include "src/objects/catalog/judge.h"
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
        full_(full) {}

  // It moves parts out of `write`.
  catalogpb::Outcome Apply(catalogpb::Write& write, catalogpb::WriteReply* reply);

 private:
  using Outcome = catalogpb::Outcome;
  using Write = catalogpb::Write;
  using Reply = catalogpb::WriteReply;

  Outcome AddAccessKey(catalogpb::AccessKey& key);
  Outcome RemoveAccessKey(const std::string& id_or_name);
  Outcome SetQuota(Judge& judge, const Write& write);
  Outcome CreateBucket(Judge& judge, const Write& write);
  Outcome DeleteBucket(Judge& judge, const Write& write);
  Outcome SetVersioning(Judge& judge, const Write& write);
  Outcome SetSetting(Judge& judge, const Write& write);
  Outcome Put(Judge& judge, Write& write, Reply* reply);
  Outcome Delete(Judge& judge, const Write& write, Reply* reply);
  Outcome DeleteOne(Judge& judge, const catalogpb::Delete::Target& target,
                    catalogpb::Object* version);
  Outcome SetTags(Judge& judge, Write& write, Reply* reply);
  Outcome Expire(Judge& judge, const Write& write);
  Outcome CreateUpload(Judge& judge, Write& write, Reply* reply);
  Outcome PutPart(Judge& judge, Write& write, Reply* reply);
  Outcome Complete(Judge& judge, Write& write, Reply* reply);
  Outcome Abort(Judge& judge, const Write& write);

  void NoteRecord(Judge& judge, const Write& write, uint64_t hash, const Reply& reply);
  // These change the sums in judge.bucket, which the caller saves.
  KeyVersions VersionsOf(Judge& judge, std::string_view key);
  void Publish(Judge& judge, std::string_view key, catalogpb::ObjectRecord& record, Reply* reply);
  void EndUpload(Judge& judge, bool completed);

  CatalogRecords& records_;
  Ledger& ledger_;
  Bodies bodies_;
  const int64_t now_;
  const bool full_;
};

}  // namespace cairn::objects
