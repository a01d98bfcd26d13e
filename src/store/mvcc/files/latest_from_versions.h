// LatestFromVersions: files whose family `latest` may be wrong. Each Get from it is answered from
// `versions` instead, which takes several times as long. So a store can work while that family is
// rebuilt.
//
// Cursors still show what is stored. Walks use the family `versions` meanwhile (ReadView::latest).
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "src/store/mvcc/files/forwarding_files.h"

namespace cairn::mvcc {

class LatestFromVersions final : public ForwardingFiles {
 public:
  explicit LatestFromVersions(std::unique_ptr<SortedFiles> files)
      : ForwardingFiles(std::move(files)) {}

  // The family has been rebuilt, and is read from now on.
  void TrustStored() { trusted_ = true; }

  Result<bool> Get(Family family, std::string_view key, std::string* value) override;
  Result<std::optional<bool>> GetNow(Family family, std::string_view key,
                                     std::string* value) override;

 private:
  bool Replaces(Family family) const { return family == Family::kLatest && !trusted_; }

  std::atomic<bool> trusted_ = false;
};

}  // namespace cairn::mvcc
