#include "src/services/frontend/config/plain_text.h"

#include <boost/nowide/utf/convert.hpp>
#include <cstdint>

namespace cairn::config {
namespace {

std::string FromUtf16(std::string_view text, bool big_endian) {
  std::u16string units;
  for (size_t i = 0; i + 1 < text.size(); i += 2) {
    const auto first = static_cast<uint8_t>(text[i]), second = static_cast<uint8_t>(text[i + 1]);
    units += static_cast<char16_t>(big_endian ? first << 8 | second : second << 8 | first);
  }
  return boost::nowide::utf::convert_string<char>(units.data(), units.data() + units.size());
}

}  // namespace

std::string PlainText(std::string_view text) {
  constexpr std::string_view kMark = "\xef\xbb\xbf";
  std::string utf8(text);
  // Without a mark, UTF-16 is recognised by the zero byte in each ASCII character.
  const bool wide = text.size() >= 2 && text.size() % 2 == 0;
  if (wide && (text.starts_with("\xff\xfe") || (text[0] != '\0' && text[1] == '\0'))) {
    utf8 = FromUtf16(text, /*big_endian=*/false);
  } else if (wide && (text.starts_with("\xfe\xff") || (text[0] == '\0' && text[1] != '\0'))) {
    utf8 = FromUtf16(text, /*big_endian=*/true);
  }
  if (utf8.starts_with(kMark)) utf8.erase(0, kMark.size());
  std::string plain;
  for (size_t i = 0; i < utf8.size(); ++i) {
    const bool within =
        !plain.empty() && std::string_view(" \n:,-").find(plain.back()) == std::string_view::npos;
    if (utf8.compare(i, 2, "\xc2\xa0") == 0 && !within) {
      plain += ' ';
      ++i;
    } else if (utf8[i] != '\r') {
      plain += utf8[i];
    } else if (utf8.substr(i + 1, 1) != "\n") {
      plain += '\n';
    }
  }
  return plain;
}

}  // namespace cairn::config
