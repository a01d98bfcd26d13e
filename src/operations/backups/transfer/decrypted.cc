#include "src/operations/backups/transfer/decrypted.h"

#include <utility>
#include <vector>

#include "src/cluster/archive/saved_records.h"
#include "src/objects/cipher/key_stream.h"
#include "src/objects/cipher/keys.h"
#include "src/objects/ledger/key_table.h"
#include "src/objects/node/store_kind.h"

namespace cairn::backup {
namespace {

class DecryptedCluster final : public frontend::SavedCluster {
 public:
  DecryptedCluster(std::shared_ptr<frontend::SavedCluster> saved,
                   Result<objects::pb::WrappedKeys> wrapped, objects::DataKeys keys)
      : saved_(std::move(saved)), wrapped_(std::move(wrapped)), keys_(std::move(keys)) {}

  std::string name() const override { return saved_->name(); }
  const std::vector<cairnpb::BackupStore>& stores() const override { return saved_->stores(); }
  Result<archive::Reader> Open(const std::string& store) override { return saved_->Open(store); }

  // The key stream also runs over the checksums between the blocks.
  Result<std::string> Read(const objects::Slice& slice) override {
    using objects::kBlockDataBytes;
    if (!wrapped_.ok()) {
      return Status(
          StatusCode::kFailedPrecondition,
          "cannot tell whether the saved bytes are encrypted: " + wrapped_.status().message() +
              ". If you know that they are not, give --master-key-file=none");
    }
    Result<std::string> bytes = saved_->Read(slice);
    const uint64_t id = objects::DataKeyOf(*wrapped_, slice.extent.number);
    if (!bytes.ok() || id == 0) return bytes;
    const std::string key = keys_.Derive(id, slice.extent);
    for (size_t done = 0; done < bytes->size();) {
      const size_t at = slice.offset + done, within = at % kBlockDataBytes;
      const std::string_view run = std::string_view(*bytes).substr(done, kBlockDataBytes - within);
      objects::ApplyKeyStream(key, at / kBlockDataBytes * objects::kBlockBytes + within, run,
                              bytes->data() + done);
      done += run.size();
    }
    return bytes;
  }

  Status Decrypt(const objects::Slice& place, std::string* bytes) override {
    if (!keys_.Has(place.extent.number))
      return {StatusCode::kDataLoss, "the backup lacks the key of some bytes; try another"};
    keys_.Apply(place, bytes);
    return OkStatus();
  }

 private:
  const std::shared_ptr<frontend::SavedCluster> saved_;
  const Result<objects::pb::WrappedKeys> wrapped_;
  const objects::DataKeys keys_;
};

Result<objects::pb::WrappedKeys> ReadSavedKeys(frontend::SavedCluster& saved,
                                               env::FileSystem& files, const std::string& folder) {
  Result<archive::Reader> reader = saved.Open(std::string(objects::kStoreName));
  if (!reader.ok()) return reader.status();
  const auto records = archive::SavedRecords::Load(
      *reader, files, folder, [](std::string_view, std::string_view) { return false; });
  if (!records.ok()) return records.status();
  const auto record = records->system().find(objects::kLedgerKeysRecord);
  objects::pb::WrappedKeys wrapped;
  if (record == records->system().end() || wrapped.ParseFromString(record->second)) return wrapped;
  return Status(StatusCode::kDataLoss, "the keys in the backup are damaged");
}

}  // namespace

Result<std::shared_ptr<frontend::SavedCluster>> Decrypted(
    std::shared_ptr<frontend::SavedCluster> saved, const std::string& master_key_file,
    env::FileSystem& files, const std::string& folder, bool* was_encrypted) {
  Result<objects::pb::WrappedKeys> wrapped = ReadSavedKeys(*saved, files, folder);
  *was_encrypted = wrapped.ok() && !wrapped->keys().empty();
  if (!wrapped.ok() && master_key_file == "none") return saved;
  auto keys = objects::DataKeys::Unwrap(wrapped.ok() ? *wrapped : objects::pb::WrappedKeys(),
                                        objects::ReadMasterKeys(files, master_key_file));
  if (!keys.ok())
    return Status(StatusCode::kFailedPrecondition, "the saved " + keys.status().message());
  return std::shared_ptr<frontend::SavedCluster>(
      std::make_shared<DecryptedCluster>(std::move(saved), std::move(wrapped), *std::move(keys)));
}

}  // namespace cairn::backup
