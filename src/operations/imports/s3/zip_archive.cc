#include "src/operations/imports/s3/zip_archive.h"

#include <zlib.h>

#include <algorithm>
#include <cstdint>
#include <optional>

#include "src/base/file_kind.h"
#include "src/base/invalid.h"

namespace cairn::s3_import {
namespace {

constexpr std::string_view kZipFileMark = "PK\3\4", kZipEntryMark = "PK\1\2",
                           kZipEndMark = "PK\5\6";
constexpr size_t kZipFileBytes = 30, kZipEntryBytes = 46;
constexpr size_t kZipStored = 0, kZipDeflated = 8;

// Shorter or empty at the end, so a wrong offset shows as a wrong mark or checksum.
std::string_view ZipPart(std::string_view bytes, size_t at, size_t size = std::string_view::npos) {
  return bytes.substr(std::min(at, bytes.size()), size);
}

size_t ZipNumber(std::string_view bytes, size_t at, size_t size) {
  size_t number = 0, shift = 0;
  for (const char c : ZipPart(bytes, at, size)) {
    number |= size_t{static_cast<uint8_t>(c)} << shift;
    shift += 8;
  }
  return number;
}

std::optional<std::string> Inflated(std::string packed, size_t size) {
  std::string plain(size, '\0');
  z_stream stream{};
  if (inflateInit2(&stream, -MAX_WBITS) != Z_OK) return std::nullopt;
  stream.next_in = reinterpret_cast<Bytef*>(packed.data());
  stream.avail_in = static_cast<uInt>(packed.size());
  stream.next_out = reinterpret_cast<Bytef*>(plain.data());
  stream.avail_out = static_cast<uInt>(size);
  const bool whole = inflate(&stream, Z_FINISH) == Z_STREAM_END && stream.avail_out == 0;
  inflateEnd(&stream);
  if (!whole) return std::nullopt;
  return plain;
}

// Only the archive's directory, where `entry` begins, has the sizes for sure.
std::optional<std::string> FileOfEntry(std::string_view archive, std::string_view entry) {
  const std::string_view file = ZipPart(archive, ZipNumber(entry, 42, 4));
  const size_t method = ZipNumber(entry, 10, 2);
  if (!file.starts_with(kZipFileMark) || (method != kZipStored && method != kZipDeflated))
    return std::nullopt;
  const size_t begin = kZipFileBytes + ZipNumber(file, 26, 2) + ZipNumber(file, 28, 2);
  std::optional<std::string> text(ZipPart(file, begin, ZipNumber(entry, 20, 4)));
  if (method == kZipDeflated) text = Inflated(*std::move(text), ZipNumber(entry, 24, 4));
  if (!text || crc32_z(0, reinterpret_cast<const Bytef*>(text->data()), text->size()) !=
                   ZipNumber(entry, 16, 4))
    return std::nullopt;
  return text;
}

}  // namespace

Result<FileTexts> UnpackZip(std::string_view archive) {
  if (!archive.starts_with(kZipFileMark)) {
    const FileGuess guess = GuessFileKind(archive);
    return Invalid(guess.kind == FileKind::kUnknown
                       ? "it is no zip archive"
                       : "it seems to be " + std::string(guess.name) + ", not a zip archive");
  }
  const Status damaged = Invalid("it is damaged, incomplete or encrypted");
  const std::string_view end = ZipPart(archive, archive.rfind(kZipEndMark));
  if (end.empty()) return damaged;
  FileTexts files;
  size_t at = ZipNumber(end, 16, 4), bytes = 0;
  for (size_t left = ZipNumber(end, 10, 2); left > 0; --left) {
    const std::string_view entry = ZipPart(archive, at);
    if (!entry.starts_with(kZipEntryMark)) return damaged;
    bytes += std::max(ZipNumber(entry, 20, 4), ZipNumber(entry, 24, 4));
    if (bytes > kMostUnpackedBytes) return Invalid("its files have more than 64 MiB");
    const std::string_view path = ZipPart(entry, kZipEntryBytes, ZipNumber(entry, 28, 2));
    at += kZipEntryBytes + path.size() + ZipNumber(entry, 30, 2) + ZipNumber(entry, 32, 2);
    std::optional<std::string> text = FileOfEntry(archive, entry);
    if (!text) return damaged;
    files.insert_or_assign(std::string(path.substr(path.rfind('/') + 1)), *std::move(text));
  }
  return files;
}

}  // namespace cairn::s3_import
