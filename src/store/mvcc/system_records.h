// SystemRecords: the few small records beside the keys that the store holds in memory
// (WriteTxn::SetSystem), and which of them the next flush has to write.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/status.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/store.h"

namespace cairn::mvcc {

class SystemRecords {
 public:
  using Map = std::map<std::string, std::string, std::less<>>;
  // Sorted by key; no value: erased.
  using Changes = std::vector<std::pair<std::string, std::optional<std::string>>>;

  // Called once, before anything else. DataLoss, or the files' error.
  Status Load(SortedFiles& files);

  std::optional<std::string> Get(std::string_view key) const;
  void Visit(std::string_view prefix, RecordVisitor visit) const;
  const Map& all() const { return records_; }

  void Set(std::string_view key, std::string_view value);
  void Erase(std::string_view key);
  // What has changed since the last call.
  Changes TakeChanges();

 private:
  Map records_;
  std::set<std::string, std::less<>> changed_;
};

}  // namespace cairn::mvcc
