// SavedRecords: the newest version of each key of a saved store, for commands that read it in any order.
//
// They are kept in a temporary file. It has no name, so no secret stays behind if the process is
// killed. The memory has one key for each 16 KiB of it, and the system records. All calls block.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/archive/file.h"
#include "src/env/file.h"

namespace cairn::archive {

// It has no name. `folder` is the value of TMPDIR, and may be empty.
Result<std::unique_ptr<env::File>> TemporaryFile(env::FileSystem& files, const std::string& folder);

class SavedRecords {
 public:
  // Is asked about each key, in rising order.
  using Filter = std::function<bool(std::string_view key, std::string_view value)>;
  // False ends the scan. It may call Get and Scan.
  using Visit = absl::FunctionRef<bool(std::string_view key, std::string_view value)>;

  // Reads the reader's current store. `folder` is the value of TMPDIR, and may be empty.
  static Result<SavedRecords> Load(Reader& reader, env::FileSystem& files,
                                   const std::string& folder, const Filter& keep = {});

  Result<std::optional<std::string>> Get(std::string_view key) const;
  // Visits the keys that begin with `prefix` in rising order, except those below `from`.
  Status Scan(std::string_view prefix, Visit visit, std::string_view from = {}) const;
  const std::map<std::string, std::string, std::less<>>& system() const { return system_; }

 private:
  struct Block {
    std::string last_key;
    uint64_t offset, bytes, checksum;
  };

  Status Append(std::string_view last_key, std::string* block);

  std::unique_ptr<env::File> file_;
  std::vector<Block> blocks_;
  std::map<std::string, std::string, std::less<>> system_;
};

}  // namespace cairn::archive
