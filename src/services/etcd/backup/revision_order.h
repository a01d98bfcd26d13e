// RevisionOrder: sorts the versions of a backup by revision. etcd's database has them in this
// order, but the store's files have them by key.
//
// It keeps a version's key and size, not its value. When the memory is used up, what was collected
// goes to a file. So the files take a part of the state's size that depends on how long the keys
// are compared with the values.
//
// These files have no checksums. A version is only written to the backup if the store's files have
// it, with this size.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd::backup {

struct ListedVersion {
  mvcc::Revision revision;
  bool deleted = false;
  size_t value_bytes = 0;  // of its record in the backup
  std::string_view key;
  uint64_t place = 0;  // how many versions the store's files have before it
};

class RevisionOrder {
  // Sorted versions, in blocks: the size of each, then its versions.
  struct Run {
    std::string memory;               // all of it, or
    std::unique_ptr<env::File> file;  // where it is
    uint64_t bytes = 0;
  };

 public:
  // Makes its files in `folder`, which must exist. Whoever owns the folder removes them.
  // `memory_bytes` is below 4 GiB.
  RevisionOrder(env::FileSystem& files, std::string folder, size_t memory_bytes)
      : files_(files), folder_(std::move(folder)), memory_bytes_(memory_bytes) {}
  RevisionOrder(const RevisionOrder&) = delete;
  RevisionOrder& operator=(const RevisionOrder&) = delete;

  Status Add(const ListedVersion& version);
  // Call it once, after the last version.
  Status Finish();

  // Visits the versions in order. Several may exist, one after another.
  class Cursor {
   public:
    explicit Cursor(const RevisionOrder& order);
    // Moves to the next version, or to the first one. False: there are no more.
    Result<bool> Next();
    // Valid until the next move.
    const ListedVersion& version() const { return heap_.front()->version; }

   private:
    struct RunReader {
      const Run* run;
      uint64_t next_block = 0;
      std::string block;
      std::string_view rest;  // of the block
      ListedVersion version;
    };
    // False at the end of the run.
    static Result<bool> Advance(RunReader& reader);
    static Result<bool> ReadBlock(RunReader& reader);

    std::vector<std::unique_ptr<RunReader>> readers_;
    std::vector<RunReader*> heap_;  // the lowest revision is in front
    bool begun_ = false;
  };

 private:
  struct Collected {
    mvcc::Revision revision;
    uint32_t at = 0, bytes = 0;  // in encoded_
  };

  Status EndRun(bool to_file);

  env::FileSystem& files_;
  const std::string folder_;
  const size_t memory_bytes_;
  std::vector<Collected> collected_;
  std::string encoded_;
  std::vector<Run> runs_;
};

}  // namespace cairn::etcd::backup
