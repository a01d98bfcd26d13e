#include "src/services/jobs/worker/encrypted_files.h"

#include <algorithm>
#include <utility>

#include "src/base/wire.h"
#include "src/objects/cipher/key_stream.h"
#include "src/store/auth/login/digest.h"

namespace cairn::jobs {
namespace {

constexpr uint64_t kFileNumberBytes = 8;

class EncryptedFile final : public env::File {
 public:
  EncryptedFile(std::unique_ptr<env::File> file, const auth::Digest& key)
      : file_(std::move(file)), key_(key) {}

  Result<size_t> ReadAt(uint64_t offset, std::span<char> into) override {
    Result<size_t> read = file_->ReadAt(kFileNumberBytes + offset, into);
    if (read.ok())
      objects::ApplyKeyStream(auth::View(key_), offset, {into.data(), *read}, into.data());
    return read;
  }
  Status WriteAt(uint64_t offset, std::span<const std::string_view> pieces) override {
    std::string bytes;
    for (const std::string_view piece : pieces) bytes += piece;
    objects::ApplyKeyStream(auth::View(key_), offset, bytes, bytes.data());
    return file_->WriteAt(kFileNumberBytes + offset, bytes);
  }
  Status Sync() override { return file_->Sync(); }
  Status Allocate(uint64_t size) override { return file_->Allocate(kFileNumberBytes + size); }
  Status Truncate(uint64_t size) override { return file_->Truncate(kFileNumberBytes + size); }
  Result<uint64_t> Size() override {
    Result<uint64_t> size = file_->Size();
    if (size.ok()) *size -= std::min(*size, kFileNumberBytes);
    return size;
  }

 private:
  const std::unique_ptr<env::File> file_;
  const auth::Digest key_;
};

}  // namespace

void EncryptedFiles::Begin(env::Executor& random) {
  if (begun_) return;
  secret_.resize(objects::kCipherKeyBytes);
  random.FillSecret(secret_);
  begun_ = true;
}

Result<std::unique_ptr<env::File>> EncryptedFiles::Open(const std::string& path,
                                                        env::OpenMode mode) {
  Result<std::unique_ptr<env::File>> file = inner().Open(path, mode);
  if (!file.ok() || !begun_ || path.find("/shipped-", root_.size()) != std::string::npos)
    return file;
  std::string number(kFileNumberBytes, '\0');
  const Result<size_t> read = (*file)->ReadAt(0, number);
  if (!read.ok()) return read.status();
  if (*read < kFileNumberBytes && mode != env::OpenMode::kRead) {
    number.clear();
    WireWriter(&number).U64(++last_number_);
    if (Status s = (*file)->WriteAt(0, number); !s.ok()) return s;
  }
  return std::unique_ptr<env::File>(
      std::make_unique<EncryptedFile>(*std::move(file), auth::HmacSha256(secret_, number)));
}

}  // namespace cairn::jobs
