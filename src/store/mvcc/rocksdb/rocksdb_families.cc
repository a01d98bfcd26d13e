#include "src/store/mvcc/rocksdb/rocksdb_families.h"

#include <rocksdb/convenience.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <cstdarg>
#include <cstdio>
#include <string>
#include <string_view>

#include "src/base/log.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/hidden_versions.h"
#include "src/store/mvcc/rocksdb/rocksdb_status.h"

namespace cairn::mvcc {
namespace {

// Filters of the versions family are over keys without their revision: one entry for each key,
// however many versions it has. They serve the Get of one version and the Seek to a key's newest.
class KeyOfVersion final : public rocksdb::SliceTransform {
 public:
  const char* Name() const override { return "cairn.KeyOfVersion"; }
  rocksdb::Slice Transform(const rocksdb::Slice& key) const override {
    return ToSlice(VersionKeyPrefix(ToView(key)));
  }
  bool InDomain(const rocksdb::Slice& key) const override {
    const std::string_view prefix = VersionKeyPrefix(ToView(key));
    return prefix.size() >= 2 && prefix.ends_with(std::string_view("\0\0", 2));
  }
};

// An entry that is removed stays as a deletion of some 30 bytes until a merge reaches the lowest
// level. Skipping the rest of a key leaves nothing behind, but costs a seek in each of the merged
// files: 4 us more for each version (mvcc_bench --compact-every). So only keys with many hidden
// versions are skipped.
class HiddenVersionsFilter final : public rocksdb::CompactionFilter {
 public:
  HiddenVersionsFilter(int64_t bound, bool whole) : hidden_(bound, whole) {}
  const char* Name() const override { return "cairn.HiddenVersions"; }
  Decision FilterV2(int, const rocksdb::Slice& key, ValueType, const rocksdb::Slice& value,
                    std::string*, std::string* skip_until) const override {
    if (!hidden_.Drops(ToView(key), ToView(value))) {
      dropped_ = 0;
      return Decision::kKeep;
    }
    if (++dropped_ < kSkipAfter) return Decision::kRemove;
    dropped_ = 0;
    EncodeBehindVersions(ToView(key), skip_until);
    return Decision::kRemoveAndSkipUntil;
  }

 private:
  static constexpr int kSkipAfter = 16;
  // One thread uses each filter.
  mutable HiddenVersions hidden_;
  mutable int dropped_ = 0;  // one after another
};

// Puts RocksDB's warnings into our log. Its own file would cost each store a descriptor and a list
// of all options. Errors that matter also reach us as a status.
class DebugLines final : public rocksdb::Logger {
 public:
  DebugLines() : Logger(rocksdb::InfoLogLevel::WARN_LEVEL) {}
  void LogHeader(const char*, va_list) override {}
  using Logger::Logv;
  [[gnu::format(printf, 2, 0)]] void Logv(const char* format, va_list arguments) override {
    std::array<char, 1024> text;
    if (std::vsnprintf(text.data(), text.size(), format, arguments) < 0) return;
    log::Debug("a line from RocksDB", {{"text", text.data()}});
  }
};

bool Supports(rocksdb::CompressionType type) {
  const auto all = rocksdb::GetSupportedCompressions();
  return std::find(all.begin(), all.end(), type) != all.end();
}

rocksdb::BlockBasedTableOptions TableOptions(Family family,
                                             const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = cache;
  table.format_version = 5;
  table.checksum = rocksdb::kXXH3;
  // Index and filters stay with the open file, outside the cache: every read asks several files for
  // them, and the cache's locks would cost more than the answer. max_open_files bounds them, about
  // 1 MB a file.
  table.cache_index_and_filter_blocks = false;
  if (family == Family::kVersions || family == Family::kLatest) {
    table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
    table.whole_key_filtering = family == Family::kLatest;
  }
  return table;
}

}  // namespace

std::unique_ptr<rocksdb::CompactionFilter> HiddenVersionsFilters::CreateCompactionFilter(
    const rocksdb::CompactionFilter::Context& context) {
  const int64_t at = bound;
  if (at == 0) return nullptr;
  return std::make_unique<HiddenVersionsFilter>(at, context.is_full_compaction);
}

rocksdb::ColumnFamilyOptions FamilyOptions(Family family, const RocksDbOptions& from,
                                           const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::ColumnFamilyOptions options;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(TableOptions(family, cache)));
  options.write_buffer_size = 64 << 10;  // stays empty
  options.level0_file_num_compaction_trigger = 6;
  options.target_file_size_base = 32 << 20;
  // New tables are read and merged soon, so they are not compressed. The lowest level is, if asked.
  options.compression = rocksdb::kNoCompression;
  if (from.compress && Supports(rocksdb::kLZ4Compression)) {
    options.bottommost_compression = rocksdb::kLZ4Compression;
  }
  if (family == Family::kVersions) {
    options.prefix_extractor = std::make_shared<KeyOfVersion>();
  }
  // Each batch's revisions are above all others, so levels take them as they are.
  if (family != Family::kRevisions) {
    // Every batch covers the whole range of keys. In levels, a few batches would move all keys that
    // there are. Merging runs of equal size moves each key only a few times.
    options.compaction_style = rocksdb::kCompactionStyleUniversal;
    options.compaction_options_universal.size_ratio = 20;
    options.compaction_options_universal.allow_trivial_move = true;
  }
  if (family == Family::kVersions) {
    // Versions are written once and not overwritten.
    options.compaction_options_universal.max_size_amplification_percent = 400;
  }
  return options;
}

rocksdb::ColumnFamilyOptions UnusedFamilyOptions() {
  rocksdb::BlockBasedTableOptions table;
  table.no_block_cache = true;
  rocksdb::ColumnFamilyOptions options;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  options.write_buffer_size = 64 << 10;
  return options;
}

rocksdb::DBOptions DatabaseOptions(const RocksDbOptions& from) {
  rocksdb::DBOptions options;
  options.create_if_missing = true;
  options.create_missing_column_families = true;
  options.paranoid_checks = true;
  options.max_open_files = from.max_open_files;
  options.max_background_jobs = from.background_jobs;
  // One filter must see a tombstone and everything that the tombstone hides. A merge that was split
  // between threads could be cut in the middle of a key.
  options.max_subcompactions = 1;
  // Otherwise each block of a few KiB is a system call.
  options.compaction_readahead_size = 512 << 10;
  options.bytes_per_sync = 1 << 20;  // no burst of dirty pages that delays the log's fdatasync
  options.skip_stats_update_on_db_open = true;
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  options.manifest_preallocation_size = 64 << 10;  // not 4 MiB for each store
  options.max_file_opening_threads = 1;            // not 16 for each family of each store
  options.info_log = std::make_shared<DebugLines>();
  options.info_log_level = rocksdb::InfoLogLevel::WARN_LEVEL;
  return options;
}

}  // namespace cairn::mvcc
