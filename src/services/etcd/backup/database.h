// Database: the state in a store's files as an etcd database, which is read once from its first
// byte to its last. etcd starts from such a file.
//
// Plan lists all versions and plans the pages, so it reads everything once. Read then fetches the
// values a second time, in the order of the revisions. Neither memory nor temporary files ever hold
// all values.
//
// On any one thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/services/etcd/backup/bucket_records.h"
#include "src/services/etcd/backup/revision_order.h"
#include "src/services/etcd/bolt/writer.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::etcd::backup {

class Database {
 public:
  // `state` must not change. Temporary files go to `folder`, which must exist. `stop` must outlive
  // the database. Soon after it became true, Read returns Cancelled.
  static Result<std::unique_ptr<Database>> Open(std::unique_ptr<mvcc::SortedFiles> state,
                                                env::FileSystem& files, std::string folder,
                                                const std::atomic<bool>& stop);
  Database(const Database&) = delete;
  Database& operator=(const Database&) = delete;

  // Plans the next part of the file, which takes about as long as reading `bytes`. False: the plan
  // is complete, and the functions below may be called.
  Result<bool> Plan(size_t bytes);

  uint64_t bytes() const { return extent_.bytes(); }
  int64_t revision() const { return point_.revision; }
  // The next bytes: at least `least`, except at the end. Empty: there are no more. DataLoss: the
  // files are damaged. After an error, what was read so far is of no use.
  Result<std::string> Read(size_t least);

 private:
  struct Bucket {
    std::string_view name;
    std::unique_ptr<BucketRecords> records;
  };
  // Adds all buckets to a writer, step by step.
  class Pass {
   public:
    Pass(std::vector<Bucket> buckets, bolt::Writer writer);
    // Adds one record. False: all of them have been added.
    Result<bool> Step();
    bolt::Writer& writer() { return writer_; }

   private:
    std::vector<Bucket> buckets_;
    size_t current_ = 0;
    bolt::Writer writer_;
  };

  Database(std::unique_ptr<mvcc::SortedFiles> state, env::FileSystem& files, std::string folder,
           const std::atomic<bool>& stop);
  Status List(size_t bytes);
  Status LayOut(size_t bytes);
  // All buckets that etcd has, with `versions` in the bucket `key`.
  Result<std::vector<Bucket>> Buckets(std::unique_ptr<BucketRecords> versions);

  const std::unique_ptr<mvcc::SortedFiles> state_;
  const std::atomic<bool>& stop_;
  mvcc::DurablePoint point_;
  RevisionOrder versions_;
  bolt::Writer::Extent extent_;
  // The three stages, in order. Only the present one is not null.
  std::unique_ptr<VersionLister> lister_;
  std::unique_ptr<Pass> layout_;
  std::unique_ptr<Pass> pass_;
};

}  // namespace cairn::etcd::backup
