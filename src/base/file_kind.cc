#include "src/base/file_kind.h"

#include <algorithm>
#include <array>

namespace cairn {
namespace {

struct Signature {
  size_t offset;
  std::string_view bytes;
  FileGuess guess;
};

// clang-format off
constexpr std::array kSignatures = {
    Signature{0, "\x1f\x8b", {FileKind::kCompressed, "a file compressed with gzip", "unpack it first (gunzip)"}},
    Signature{0, "BZh", {FileKind::kCompressed, "a file compressed with bzip2", "unpack it first (bunzip2)"}},
    Signature{0, "\xfd\x37zXZ", {FileKind::kCompressed, "a file compressed with xz", "unpack it first (unxz)"}},
    Signature{0, "\x28\xb5\x2f\xfd", {FileKind::kCompressed, "a file compressed with zstd", "unpack it first (unzstd)"}},
    Signature{0, "\x82SNAPPY", {FileKind::kCompressed, "a file compressed with Snappy", "unpack it first"}},
    Signature{0, "PK\x03\x04", {FileKind::kArchive, "a zip archive", "unpack it first (unzip)"}},
    Signature{257, "ustar", {FileKind::kArchive, "a tar archive", "unpack it first (tar -xf)"}},
    Signature{0, "cairnbak", {FileKind::kClusterBackup, "a backup of a whole cluster",
                              "`cairn restore` and `cairn store create --from` read it"}},
    Signature{8, "CWAL", {FileKind::kCairnLog, "a part of a member's log",
                          "`cairn recover` makes a cluster from a member's whole directory"}},
    Signature{16, "\xed\xda\x0c\xed", {FileKind::kEtcdBackup, "a backup of etcd",
                                       "`cairn restore` and `cairn store create --from` read it"}},
    // The first record holds the checksum of the files before.
    Signature{8, "\x08\x04\x10", {FileKind::kEtcdLog, "a part of etcd's log (WAL)",
                                  "etcd's data is in member/snap/db"}},
    Signature{0, "ZKSN", {FileKind::kZooKeeperSnapshot, "a snapshot of ZooKeeper",
                          "`cairn import-zookeeper --snapshot` reads it"}},
    Signature{0, "ZKLG", {FileKind::kZooKeeperLog, "a transaction log of ZooKeeper",
                          "`cairn import-zookeeper --snapshot` takes the snapshot beside it"}},
    Signature{0, "\xfe\xed\xfe\xed", {FileKind::kJavaKeyStore, "a Java key store (JKS)", ""}},
    Signature{0, "\x30\x81", {FileKind::kDer, "a certificate or key in DER or PKCS #12 form", ""}},
    Signature{0, "\x30\x82", {FileKind::kDer, "a certificate or key in DER or PKCS #12 form", ""}},
};
// clang-format on

bool HasAt(std::string_view bytes, size_t offset, std::string_view part) {
  return bytes.size() >= offset && bytes.substr(offset).starts_with(part);
}

bool IsTextByte(char c) {
  return static_cast<uint8_t>(c) >= ' ' || c == '\t' || c == '\n' || c == '\r';
}

}  // namespace

FileGuess GuessFileKind(std::string_view first_bytes) {
  const std::string_view bytes = first_bytes.substr(0, kFileKindBytes);
  if (bytes.empty()) return {FileKind::kEmpty, "an empty file", ""};
  for (const Signature& signature : kSignatures) {
    if (HasAt(bytes, signature.offset, signature.bytes)) return signature.guess;
  }
  if (bytes.find_first_not_of('\0') == std::string_view::npos)
    return {FileKind::kZeros, "a file that begins with zeros", ""};
  if (!std::ranges::all_of(bytes, IsTextByte))
    return {FileKind::kUnknown, "a file of an unknown kind", ""};
  if (bytes.find("-----BEGIN ") != std::string_view::npos)
    return {FileKind::kPem, "a certificate or key in PEM form", ""};
  const size_t first = bytes.find_first_not_of(" \t\r\n");
  const bool json = HasAt(bytes, first, "{") || HasAt(bytes, first, "[");
  return {FileKind::kText, json ? "a JSON text" : "a text file", ""};
}

}  // namespace cairn
