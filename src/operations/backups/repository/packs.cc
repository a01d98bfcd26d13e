#include "src/operations/backups/repository/packs.h"

#include <absl/strings/str_format.h>

#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <utility>

namespace cairn::backup {
namespace {

constexpr uint64_t kMostReadAhead = 2 << 20, kMostBuffered = 8 << 20;
constexpr size_t kMostBuffers = 64;

}  // namespace

std::string PackName(PackId pack) {
  return absl::StrFormat("%02x/%016x-%08x", (pack.run + pack.number) % 256, pack.run, pack.number);
}

std::string PackFile(PackId pack) { return absl::StrFormat("%s/%s", kPackFolder, PackName(pack)); }

std::optional<PackId> ParsePackName(const std::string& name) {
  PackId pack;
  if (std::sscanf(name.c_str(), "%*x/%" SCNx64 "-%" SCNx32, &pack.run, &pack.number) != 2 ||
      !name.starts_with(PackName(pack)))
    return std::nullopt;
  return pack;
}

Blob PackWriter::Add(std::string_view plain) {
  if (file_.empty()) id_ = {packs_.run, packs_.count++};
  const size_t offset = file_.size();
  packs_.repository.cipher().Seal(PackFile(id_), plain, &file_);
  return {id_, static_cast<uint32_t>(offset), static_cast<uint32_t>(file_.size() - offset)};
}

Status PackWriter::Flush() {
  if (file_.empty()) return OkStatus();
  const Repository& repository = packs_.repository;
  if (Status s = repository.place().Put(PackFile(id_), file_); !s.ok())
    return repository.Explain(s);
  packs_.bytes += file_.size();
  file_.clear();
  return OkStatus();
}

BlobReader::Buffer& BlobReader::BufferOf(PackId pack) {
  const auto found = std::ranges::find(buffers_, pack, &Buffer::pack);
  if (found != buffers_.end()) {
    buffers_.splice(buffers_.begin(), buffers_, found);
  } else {
    buffers_.push_front({pack});
  }
  size_t count = 0, bytes = 0;
  buffers_.remove_if([&](const Buffer& buffer) {
    bytes += buffer.bytes.size();
    return ++count > 1 && (count > kMostBuffers || bytes > kMostBuffered);
  });
  return buffers_.front();
}

Result<std::string> BlobReader::Read(const Blob& blob) {
  if (const auto kept = kept_.find(blob); kept != kept_.end()) return kept->second;
  const std::string name = PackFile(blob.pack);
  Buffer& buffer = BufferOf(blob.pack);
  const uint64_t size = buffer.bytes.size(), end = buffer.offset + size;
  if (blob.offset < buffer.offset || uint64_t{blob.offset} + blob.length > end) {
    const bool in_order = blob.offset >= buffer.offset && blob.offset <= end + size;
    const uint64_t ahead = in_order ? std::min(4 * size, kMostReadAhead) : 0;
    auto bytes = repository_.place().Get(name, blob.offset, blob.length + ahead);
    const Status error = bytes.status();
    if (error.code() == StatusCode::kNotFound) return repository_.Damaged(name, "missing");
    if (error.code() == StatusCode::kInternal)
      return repository_.Damaged(name, "unreadable: " + error.message());
    if (!error.ok()) return repository_.Explain(error);
    buffer = {blob.pack, blob.offset, *std::move(bytes)};
  }
  const auto sealed =
      std::string_view(buffer.bytes).substr(blob.offset - buffer.offset, blob.length);
  std::optional<std::string> plain = repository_.cipher().Open(name, blob.offset, sealed);
  if (!plain) return Damaged(blob);
  if (plain->size() < most_kept_) {
    if (kept_bytes_ + plain->size() > most_kept_) kept_.clear();
    kept_bytes_ = (kept_.empty() ? 0 : kept_bytes_) + plain->size();
    kept_.emplace(blob, *plain);
  }
  return *std::move(plain);
}

}  // namespace cairn::backup
