#include "src/base/quoted.h"

#include <boost/nowide/utf/utf.hpp>
#include <cstdio>

namespace cairn {

std::string Quoted(std::string_view text) {
  namespace utf = boost::nowide::utf;
  std::string out = "\"";
  const char* at = text.data();
  const char* const end = at + text.size();
  while (at != end) {
    const char* const begin = at;
    const utf::code_point c = utf::utf_traits<char>::decode(at, end);
    if (c == utf::illegal || c == utf::incomplete) {
      out += "\\ufffd";
    } else if (c == '"' || c == '\\') {
      out += '\\';
      out += *begin;
    } else if (c == '\n') {
      out += "\\n";
    } else if (c == '\r') {
      out += "\\r";
    } else if (c == '\t') {
      out += "\\t";
    } else if (c < 0x20 || c == 0x7f) {
      char escaped[16];
      std::snprintf(escaped, sizeof escaped, "\\u%04x", static_cast<unsigned>(c));
      out += escaped;
    } else {
      out.append(begin, at);
    }
  }
  return out += '"';
}

}  // namespace cairn
