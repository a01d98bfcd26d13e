#include "src/store/mvcc/rocksdb/rocksdb_batch.h"

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/snapshot.h>

#include <optional>
#include <utility>
#include <vector>

#include "src/store/mvcc/rocksdb/rocksdb_status.h"

namespace cairn::mvcc {
namespace {

// RocksDB 7.8 may give a table in a universally merged family an older sequence number than the
// entries that it replaces. It always gives the newest number when it has to respect a snapshot.
//
// Entries of `versions` are never replaced. So its tables may keep an older number, and skip
// levels, which saves merges. But RocksDB looks at two versions of the files to find a level. If a
// merge has just put the first table into a level below all others, an assertion ends the process.
// So `versions` needs the newest number too while its lowest level is empty.
//
// `revisions` is merged by level.
bool NeedsNewestNumber(Family family, const RocksDbMerges& merges) {
  if (family == Family::kVersions) return !merges.HasLowestLevel(family);
  return family != Family::kRevisions;
}

}  // namespace

RocksDbBatch::~RocksDbBatch() {
  for (Table& table : tables_) {
    if (table.writer == nullptr) continue;
    table.writer.reset();
    // An ingest has removed it already. The next Open removes what an error leaves.
    rocksdb::Env::Default()->DeleteFile(table.path).PermitUncheckedError();
  }
}

rocksdb::SstFileWriter& RocksDbBatch::Writer(Family family) {
  Table& table = tables_[IndexOf(family)];
  if (table.writer == nullptr) {
    const rocksdb::Options& options = home_.options[IndexOf(family)];
    table.path = home_.folder + "/" + std::to_string(home_.next_file++) + ".sst";
    table.writer = std::make_unique<rocksdb::SstFileWriter>(rocksdb::EnvOptions(options), options,
                                                            home_.database.handle(family),
                                                            /*invalidate_page_cache=*/false);
    Note(table.writer->Open(table.path));
  }
  return *table.writer;
}

void RocksDbBatch::Put(Family family, std::string_view key, std::string_view value) {
  Note(Writer(family).Put(ToSlice(key), ToSlice(value)));
}

void RocksDbBatch::Delete(Family family, std::string_view key) {
  Note(Writer(family).Delete(ToSlice(key)));
}

Status RocksDbBatch::Commit() {
  std::vector<rocksdb::IngestExternalFileArg> ingests;
  for (size_t i = 0; i < tables_.size(); ++i) {
    Table& table = tables_[i];
    if (table.writer == nullptr) continue;
    if (error_.ok()) Note(table.writer->Finish());  // syncs the file
    const Family family = static_cast<Family>(i);
    rocksdb::IngestExternalFileArg ingest;
    ingest.column_family = home_.database.handle(family);
    ingest.external_files = {table.path};
    ingest.options.move_files = true;
    ingest.options.allow_blocking_flush = false;
    ingest.options.write_global_seqno = false;
    ingest.options.snapshot_consistency = NeedsNewestNumber(family, home_.merges);
    // Otherwise RocksDB 7.8 ignores an error while it reads the table's first and last key. It then
    // ingests the table with wrong bounds, and reads miss the table's keys.
    ingest.options.verify_checksums_before_ingest = true;
    ingests.push_back(std::move(ingest));
  }
  if (!error_.ok()) return ToStatus(error_);
  if (ingests.empty()) return OkStatus();
  home_.merges.WaitUntilCaughtUp();
  home_.merges.WaitForReaders();
  // The snapshot that NeedsNewestNumber is about. There must be none with the number 0: a merge
  // that runs meanwhile would drop entries. While the number is 0 no entry has replaced another,
  // and new tables get the right numbers without a snapshot.
  std::optional<rocksdb::ManagedSnapshot> snapshot;
  if (home_.database->GetLatestSequenceNumber() > 0) snapshot.emplace(home_.database.db.get());
  return ToStatus(home_.database->IngestExternalFiles(ingests));
}

}  // namespace cairn::mvcc
