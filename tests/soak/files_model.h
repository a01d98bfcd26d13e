// FilesModel: the expected contents of the store's files. It records in memory every change that
// batches make to numbered keys, and compares the files with that.
//
// Batch number n has revision n and adds it to all four families. A key has an entry in `latest` as
// long as it exists.
//
// May be used on any thread.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::tests {

struct Change {
  int64_t revision = 0;  // 0: the key has never changed
  bool live = false;
};

class FilesModel {
 public:
  using Entries = std::vector<std::pair<std::string, std::string>>;

  explicit FilesModel(size_t keys) : changes_(keys) {}

  size_t keys() const { return changes_.size(); }
  static std::string KeyOf(size_t key);
  static std::string ValueOf(size_t key, int64_t revision);
  // Adds the changes to `batch`, and records them for batch `revision`.
  void Add(int64_t revision, const std::map<size_t, bool>& live_by_key,
           mvcc::SortedFiles::Batch* batch);

  // The key's newest change up to `revision`.
  Change Newest(size_t key, int64_t revision) const;
  // The first `limit` entries of `latest`, starting at a key, after batch `revision`.
  Entries Latest(size_t from, size_t limit, int64_t revision) const;

  // Compares the complete contents with the state after batch `revision`. Returns an empty string
  // if they are correct. Merges may have removed what is hidden at `bound`. `merged`: they have
  // removed all of it.
  std::string Compare(mvcc::SortedFiles& files, int64_t revision, int64_t bound, bool merged) const;

 private:
  std::string CompareLatest(mvcc::SortedFiles& files, int64_t revision) const;
  std::string CompareVersions(mvcc::SortedFiles& files, int64_t revision, int64_t bound,
                              bool merged) const;
  std::string CompareRevisions(mvcc::SortedFiles& files, int64_t revision, int64_t bound) const;

  mutable std::mutex mutex_;
  std::vector<std::vector<Change>> changes_;  // by key, oldest first
};

}  // namespace cairn::tests
