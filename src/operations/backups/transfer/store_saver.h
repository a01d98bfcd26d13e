// StoreSaver: writes one store into a repository, as a new base or as a link to its last chain. The
// member decides which. All calls block.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "src/operations/backups/repository/chain.h"
#include "src/operations/backups/transfer/record_changes.h"
#include "src/operations/backups/transfer/store_fetcher.h"

namespace cairn::backup {

class StoreSaver final : private PieceSink {
 public:
  // `tick` runs often. `store` is as in the last backup, and may be empty. The references outlive it.
  StoreSaver(NewPacks& packs, BlobReader& blobs, Meter& meter, std::function<Status()> tick,
             SavedStore store);

  // As StoreFetcher::Fetch.
  Result<FetchedStore> Run(StoreFetcher& fetcher, const cairnpb::BackupPlan& plan, int place);
  // It is durable after kSaved and kUnchanged.
  const SavedStore& store() const { return store_; }

 private:
  Result<FetchedStore> Fetch(StoreFetcher& fetcher, const cairnpb::BackupPlan& plan, int place);
  Status Begin(const cairnpb::BackupStore&) override { return BeginTree(store_.tree); }
  Status BeginChanges(cairnpb::BackupPiece::Scope scope) override;
  Status Add(std::string_view piece) override;
  Status Undo(const std::string&) override { return OkStatus(); }
  Status Tick() override { return tick_(); }

  Status BeginTree(const Tree& shares_with);
  Status AddToLink(std::string_view key, std::string_view value);
  Status AddPoint(std::string_view key, std::string_view value);
  Status Write(std::string_view key, std::string_view value);
  Status Finish();

  NewPacks& packs_;
  BlobReader& blobs_;
  Meter& meter_;
  const std::function<Status()> tick_;
  SavedStore store_;
  // Of the current attempt:
  std::optional<TreeWriter> writer_;
  uint64_t bytes_ = 0;  // that the writer has got
  bool is_link_ = false;
  std::optional<RecordChanges> records_;
};

}  // namespace cairn::backup
