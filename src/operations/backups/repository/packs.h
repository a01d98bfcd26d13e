// Writes blobs into packs, and reads them. Each thread has a writer or a reader of its own.
#pragma once

#include <atomic>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "src/operations/backups/repository/repository.h"

namespace cairn::backup {

inline constexpr char kPackFolder[] = "data";
// Within that folder, such as "3f/NAME".
std::string PackName(PackId pack);
std::string PackFile(PackId pack);
// Also for the rest of an interrupted write.
std::optional<PackId> ParsePackName(const std::string& name);

// What the writers of one backup share.
struct NewPacks {
  const Repository& repository;
  const uint64_t run = RandomNumber();
  std::atomic<uint32_t> count = 0;
  std::atomic<uint64_t> bytes = 0;  // that are durable
  std::set<PackId> damaged = {};    // earlier packs, whose blobs must be written again
};

class PackWriter {
 public:
  explicit PackWriter(NewPacks& packs) : packs_(packs) {}

  // The blob is durable after the next Flush, which ends its pack.
  Blob Add(std::string_view plain);
  Status Flush();
  size_t size() const { return file_.size(); }

 private:
  NewPacks& packs_;
  PackId id_;
  std::string file_;
};

// It reads ahead in packs that are read in order, because each request to S3 takes long.
class BlobReader {
 public:
  // For reads in any order, it keeps up to `kept_bytes` of the blobs that it has opened.
  explicit BlobReader(const Repository& repository, size_t kept_bytes = 0)
      : repository_(repository), most_kept_(kept_bytes) {}

  Result<std::string> Read(const Blob& blob);
  // For a blob that opens, but does not decode.
  Status Damaged(const Blob& blob) const { return repository_.Damaged(PackFile(blob.pack)); }

 private:
  struct Buffer {
    PackId pack;
    uint64_t offset = 0;
    std::string bytes = {};
  };
  Buffer& BufferOf(PackId pack);

  const Repository& repository_;
  std::list<Buffer> buffers_;  // the last one used is first
  size_t most_kept_, kept_bytes_ = 0;
  std::map<Blob, std::string> kept_;
};

}  // namespace cairn::backup
