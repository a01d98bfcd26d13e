#include "src/services/jobs/core/formats.h"

#include <absl/strings/match.h>

#include <algorithm>
#include <array>

#include "src/base/file_kind.h"

namespace cairn::jobs {
namespace {

struct BinaryFormat {
  std::string_view magic;   // may be empty
  std::string_view suffix;  // likewise
  std::string_view text;
};

// GuessFileKind knows further ones.
// clang-format off
constexpr auto kBinaryFormats = std::to_array<BinaryFormat>({
    {"SEQ", ".seq", "a sequence file of Hadoop; convert it with `hadoop fs -text`"},
    {"PAR1", ".parquet", "a Parquet file; export it as text"},
    {"PARE", "", "an encrypted Parquet file; export it as text"},
    {"Obj\x01", ".avro", "an Avro file; export it as text"},
    {"ORC", ".orc", "an ORC file; export it as text"},
    {"RCF\x01", "", "an RCFile of Hive; export it as text"},
    {"ARROW1", ".arrow", "an Arrow file; export it as text"},
    {"\x89LZO", ".lzo", "a file compressed with LZO; unpack it first (lzop -d)"},
    {"", ".lzo_deflate", "a file compressed with LZO; convert it with `hadoop fs -text`"},
    {"\x04\x22\x4d\x18", "", "a file compressed with the tool lz4; unpack it first (unlz4)"},
    {"\xff\x06", ".sz", "a file compressed with Snappy; unpack it first"},
    {"\x78\x9c", ".zz", "a file compressed with zlib; give it the suffix .deflate"},
    {"\x1f\x9d", ".Z", "a file made by compress; unpack it first (uncompress)"},
    {"LZIP", ".lz", "a file compressed with lzip; unpack it first (lzip -d)"},
    {"", ".lzma", "a file compressed with LZMA; unpack it first (unlzma)"},
    {"", ".br", "a file compressed with Brotli; unpack it first (brotli -d)"},
    {"7z\xbc\xaf", ".7z", "a 7z archive; unpack it first (7z x)"},
});
// clang-format on

// Text has 1 to 3 as Hive's separators, 7 to 13 for its layout, and 27 to 31 for colours and fields.
bool IsBinaryByte(char byte) {
  const auto code = static_cast<unsigned char>(byte);
  return code == 0 || (code >= 4 && code <= 6) || (code >= 14 && code <= 26);
}

bool LooksLikeUtf16(std::string_view head) {
  if (head.starts_with("\xff\xfe") || head.starts_with("\xfe\xff")) return true;
  // Without a mark: Latin text has a zero in every other byte.
  constexpr size_t kSampleBytes = 32;
  head = head.substr(0, kSampleBytes);
  for (size_t i = 1; i < head.size(); ++i) {
    if ((head[i] == '\0') == (head[i - 1] == '\0')) return false;
  }
  return head.size() >= 8;
}

}  // namespace

std::string UnreadableFormat(std::string_view name, std::string_view head) {
  if (LooksLikeUtf16(head)) return "in UTF-16; convert it with iconv -f UTF-16 -t UTF-8";
  // Text may begin with "ORC" or "BZh" too, and may have any suffix.
  head = head.substr(0, kFileKindBytes);
  if (std::ranges::none_of(head, IsBinaryByte)) return "";
  const FileGuess guess = GuessFileKind(head);
  if (guess.kind == FileKind::kCompressed || guess.kind == FileKind::kArchive)
    return std::string(guess.name) + "; " + std::string(guess.advice);
  const auto found = std::ranges::find_if(kBinaryFormats, [&](const BinaryFormat& format) {
    return (!format.magic.empty() && head.starts_with(format.magic)) ||
           (!format.suffix.empty() &&
            absl::EndsWithIgnoreCase({name.data(), name.size()},
                                     {format.suffix.data(), format.suffix.size()}));
  });
  return found == kBinaryFormats.end() ? "" : std::string(found->text);
}

bool LooksBinary(std::string_view head) {
  head = head.substr(0, kFileKindBytes);
  // Of random bytes, one in 15 is such a byte.
  const auto count = static_cast<size_t>(std::ranges::count_if(head, IsBinaryByte));
  return count >= 4 && count >= head.size() / 32;
}

}  // namespace cairn::jobs
