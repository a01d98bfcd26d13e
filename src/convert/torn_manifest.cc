#include "src/convert/torn_manifest.h"

#include <rocksdb/env.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "src/base/log.h"

namespace cairn::convert {
namespace {

// The format of RocksDB's logs (db/log_format.h there): blocks of records, none of which crosses
// the end of a block. A long edit has several records. A record, with little-endian numbers, is:
// - checksum (4 bytes): the masked CRC-32C of type and data
// - length of the data (2 bytes)
// - type (1 byte)
// - data
constexpr size_t kBlock = 32768;
constexpr size_t kHead = 7;
constexpr uint8_t kFull = 1, kFirst = 2, kLast = 4;

constexpr size_t kSector = 512;

uint32_t MaskedCrc(std::string_view bytes) {
  uint32_t crc = ~0u;
  for (const char byte : bytes) {
    crc ^= static_cast<uint8_t>(byte);
    for (int bit = 0; bit < 8; ++bit) crc = crc >> 1 ^ ((crc & 1) != 0 ? 0x82f63b78u : 0u);
  }
  crc = ~crc;
  return (crc >> 15 | crc << 17) + 0xa282ead8u;
}

uint32_t Number(std::string_view bytes) {
  uint32_t n = 0;
  for (size_t i = bytes.size(); i-- > 0;) n = n << 8 | static_cast<uint8_t>(bytes[i]);
  return n;
}

// True if in some sector this range has only zeros. A file that has grown has zeros where its data
// has not arrived.
bool HasHole(std::string_view file, size_t from, size_t to) {
  while (from < to) {
    const size_t end = std::min(to, (from / kSector + 1) * kSector);
    const std::string_view part = file.substr(from, end - from);
    if (part.find_first_not_of('\0') == part.npos) return true;
    from = end;
  }
  return false;
}

// Where the edit with the torn record begins.
std::optional<size_t> FindTorn(std::string_view file) {
  size_t edit = 0;
  for (size_t at = 0; at + kHead <= file.size();) {
    const size_t left = kBlock - at % kBlock;
    if (left < kHead) {
      at += left;
      continue;
    }
    const size_t length = Number(file.substr(at + 4, 2));
    const auto type = static_cast<uint8_t>(file[at + 6]);
    if (type < kFull || type > kLast || kHead + length > left) return std::nullopt;
    const size_t end = at + kHead + length;
    if (end > file.size()) return std::nullopt;  // cut short, which RocksDB can handle
    if (type == kFull || type == kFirst) edit = at;
    if (MaskedCrc(file.substr(at + 6, 1 + length)) != Number(file.substr(at, 4))) {
      return HasHole(file, at, end) ? std::optional(edit) : std::nullopt;
    }
    at = end;
  }
  return std::nullopt;
}

}  // namespace

bool CutTornManifest(const std::string& db_folder) {
  rocksdb::Env* env = rocksdb::Env::Default();
  std::string name, file;
  if (!rocksdb::ReadFileToString(env, db_folder + "/CURRENT", &name).ok()) return false;
  while (name.ends_with('\n')) name.pop_back();
  const std::string path = db_folder + "/" + name;
  if (!rocksdb::ReadFileToString(env, path, &file).ok()) return false;
  const std::optional<size_t> torn = FindTorn(file);
  if (!torn) return false;
  // RocksDB takes zeros for the end of the log.
  std::unique_ptr<rocksdb::RandomRWFile> open;
  if (!env->NewRandomRWFile(path, &open, {}).ok() ||
      !open->Write(*torn, std::string(file.size() - *torn, '\0')).ok() || !open->Fsync().ok()) {
    return false;
  }
  log::Warn("cut off the last record of the store's manifest, which a power cut had torn",
            {{"file", path}, {"at", *torn}, {"bytes", file.size()}});
  return true;
}

}  // namespace cairn::convert
