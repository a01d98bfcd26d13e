#include "src/operations/backups/transfer/decrypted.h"

#include <utility>
#include <vector>

#include "src/cluster/archive/saved_records.h"
#include "src/objects/cipher/key_stream.h"
#include "src/objects/ledger/key_table.h"
#include "src/objects/node/store_kind.h"

namespace cairn::backup {
namespace {

class DecryptedCluster final : public frontend::SavedCluster {
 public:
  // `unknown` is not Ok if the saved keys cannot be read.
  DecryptedCluster(std::shared_ptr<frontend::SavedCluster> saved, Status unknown, SavedKeys keys)
      : saved_(std::move(saved)), unknown_(std::move(unknown)), keys_(std::move(keys)) {}

  std::string name() const override { return saved_->name(); }
  const std::vector<cairnpb::BackupStore>& stores() const override { return saved_->stores(); }
  Result<archive::Reader> Open(const std::string& store) override { return saved_->Open(store); }

  Result<std::string> Read(const objects::Slice& slice) override {
    if (!unknown_.ok()) {
      return Status(StatusCode::kFailedPrecondition,
                    "cannot tell whether the saved bytes are encrypted: " + unknown_.message() +
                        ". If you know that they are not, give --master-key-file=none");
    }
    Result<std::string> bytes = saved_->Read(slice);
    if (bytes.ok()) keys_.DecryptSlice(slice, &*bytes);
    return bytes;
  }

  Status Decrypt(const objects::Slice& place, std::string* bytes) override {
    return keys_.DecryptInline(place, bytes);
  }

 private:
  const std::shared_ptr<frontend::SavedCluster> saved_;
  const Status unknown_;
  const SavedKeys keys_;
};

Result<std::string> ReadRecordOfKeys(frontend::SavedCluster& saved, env::FileSystem& files,
                                     const std::string& folder) {
  Result<archive::Reader> reader = saved.Open(std::string(objects::kStoreName));
  if (!reader.ok()) return reader.status();
  const auto records = archive::SavedRecords::Load(
      *reader, files, folder, [](std::string_view, std::string_view) { return false; });
  if (!records.ok()) return records.status();
  const auto record = records->system().find(objects::kLedgerKeysRecord);
  return record == records->system().end() ? std::string() : record->second;
}

}  // namespace

Result<SavedKeys> SavedKeys::Unwrap(std::string_view record, env::FileSystem& files,
                                    const std::string& master_key_file) {
  SavedKeys saved;
  if (!saved.wrapped_.ParseFromString(std::string(record)))
    return Status(StatusCode::kDataLoss, "the keys in the backup are damaged");
  auto keys =
      objects::DataKeys::Unwrap(saved.wrapped_, objects::ReadMasterKeys(files, master_key_file));
  if (!keys.ok())
    return Status(StatusCode::kFailedPrecondition, "the saved " + keys.status().message());
  saved.keys_ = *std::move(keys);
  return saved;
}

// The key stream also runs over the checksums between the blocks.
void SavedKeys::DecryptSlice(const objects::Slice& slice, std::string* bytes) const {
  using objects::kBlockDataBytes;
  const uint64_t id = objects::DataKeyOf(wrapped_, slice.extent.number);
  if (id == 0) return;
  const std::string key = keys_.Derive(id, slice.extent);
  for (size_t done = 0; done < bytes->size();) {
    const size_t at = slice.offset + done, within = at % kBlockDataBytes;
    const std::string_view run = std::string_view(*bytes).substr(done, kBlockDataBytes - within);
    objects::ApplyKeyStream(key, at / kBlockDataBytes * objects::kBlockBytes + within, run,
                            bytes->data() + done);
    done += run.size();
  }
}

Status SavedKeys::DecryptInline(const objects::Slice& place, std::string* bytes) const {
  if (!keys_.Has(place.extent.number))
    return {StatusCode::kDataLoss, "the backup lacks the key of some bytes; try another"};
  keys_.Apply(place, bytes);
  return OkStatus();
}

Result<std::shared_ptr<frontend::SavedCluster>> Decrypted(
    std::shared_ptr<frontend::SavedCluster> saved, const std::string& master_key_file,
    env::FileSystem& files, const std::string& folder, bool* was_encrypted) {
  const Result<std::string> record = ReadRecordOfKeys(*saved, files, folder);
  const Result<SavedKeys> keys =
      record.ok() ? SavedKeys::Unwrap(*record, files, master_key_file) : record.status();
  *was_encrypted = keys.ok() && keys->encrypts();
  if (record.ok() && keys.status().code() == StatusCode::kFailedPrecondition) return keys.status();
  if (!keys.ok() && master_key_file == "none") return saved;
  return std::shared_ptr<frontend::SavedCluster>(std::make_shared<DecryptedCluster>(
      std::move(saved), keys.status(), keys.ok() ? *keys : SavedKeys()));
}

}  // namespace cairn::backup
