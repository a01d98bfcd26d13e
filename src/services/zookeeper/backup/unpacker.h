// Unpacker: the contents of a snapshot file from front to back. ZooKeeper may have compressed it
// with gzip or Snappy (snapshot.compression.method). The first bytes tell, not the name.
#pragma once

#include <memory>
#include <string>

#include "src/base/status.h"
#include "src/env/file.h"

namespace cairn::zookeeper {

class Unpacker {
 public:
  // `file` must outlive it.
  static Result<std::unique_ptr<Unpacker>> For(env::File& file);
  virtual ~Unpacker() = default;

  // Appends the next megabyte or so. Appends less only at the end. DataLoss: damaged or cut short.
  virtual Status AppendSome(std::string* to) = 0;
};

}  // namespace cairn::zookeeper
