// PrefixFilter: takes all keys without a prefix out of the pieces of a saved store, with their history.
// Revisions, users and leases stay. Request ids go, because their answers are read from the history.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "src/base/status.h"

namespace cairn::stores {

class PrefixFilter {
 public:
  explicit PrefixFilter(std::string prefix) : prefix_(std::move(prefix)) {}

  Result<std::string> Apply(std::string_view piece);
  // Whether it has kept a key so far.
  bool found() const { return found_; }

 private:
  // These add what stays of an entry to `kept_`. False: it is malformed.
  bool AddVersion(std::string_view key, std::string_view value);
  bool AddRevisions(std::string_view chunk);
  void AddRecord(std::string_view key, std::string_view value);

  const std::string prefix_;
  std::string kept_, scratch_;
  bool found_ = false;
};

}  // namespace cairn::stores
