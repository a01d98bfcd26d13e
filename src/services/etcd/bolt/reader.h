// Reads the buckets of a database (format.h) without trusting anything in it. Pages are read when
// they are needed, so a large file needs little memory.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/services/etcd/bolt/format.h"

namespace cairn::bolt {

class Reader {
 public:
  // The database is the first `bytes` bytes of `file`, which outlives the reader. If it changes,
  // visits may return anything.
  //   InvalidArgument  the file is no database
  //   DataLoss         it is damaged, or its end is missing
  static Result<Reader> Open(env::File& file, uint64_t bytes);

  // Views are valid during the call. An error ends the visit.
  using Visitor = absl::FunctionRef<Status(std::string_view key, std::string_view value)>;
  // Visits the records of a bucket in the order of their keys. False: there is no such bucket.
  // DataLoss: a page is damaged; the records before it have been visited. Other errors are those of
  // `visit` and of the file.
  // Records before the key `from` are skipped, and most of their pages are not read.
  Result<bool> Visit(std::string_view bucket, Visitor visit, std::string_view from = {}) const;

  // Rises with each change of the database.
  uint64_t transaction() const { return meta_.transaction; }

 private:
  struct Element {
    std::string_view key;
    std::string_view value;
    bool is_bucket;
  };
  using ElementVisitor = absl::FunctionRef<Status(const Element&)>;
  class Walk;

  Reader(env::File& file, const Meta& meta) : file_(&file), meta_(meta) {}
  Result<std::string> ReadPage(PageId id) const;

  env::File* file_;
  Meta meta_;
};

}  // namespace cairn::bolt
