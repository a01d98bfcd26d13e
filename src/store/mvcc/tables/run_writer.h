// RunWriter: writes a new run of one family. After an error nothing more is written, and Finish
// returns it. Its files are removed when it ends, unless Keep was called.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/store/mvcc/tables/block.h"
#include "src/store/mvcc/tables/folder.h"

namespace cairn::mvcc::tables {

// The hash by which a filter knows a key. All versions of a key have one hash, that of
// VersionKeyPrefix.
uint64_t FilterHash(std::string_view key);

class RunWriter {
 public:
  // `folder` outlives it.
  RunWriter(Folder& folder, Family family);
  RunWriter(const RunWriter&) = delete;
  RunWriter& operator=(const RunWriter&) = delete;
  ~RunWriter();

  // Keys rise strictly over all three. Put takes large versions out of the table.
  void Put(std::string_view key, std::string_view value);
  void Add(std::string_view key, EntryKind kind, std::string_view value);
  // Takes over a table of another run, without its files of values.
  void Adopt(std::shared_ptr<const Table> table);
  const Status& status() const { return status_; }

  // The run may have no table.
  Result<Run> Finish();
  void Keep() { paths_.clear(); }

 private:
  void Begin(std::optional<FileWriter>& file, FileKind kind);
  std::shared_ptr<const StoredFile> End(std::optional<FileWriter>& file);
  void EndBlock(std::string_view separator);
  void EndTable();
  void EndValues();

  Folder& folder_;
  const Options& options_;
  const Family family_;
  Run run_;
  std::vector<std::string> paths_;
  Status status_;
  std::optional<FileWriter> table_, values_;
  BlockBuilder block_, index_;
  TableFacts facts_;
  std::vector<uint64_t> hashes_;
  std::string address_, block_address_;
};

}  // namespace cairn::mvcc::tables
