#include "src/cluster/monitor/words.h"

#include <array>
#include <boost/nowide/utf/utf.hpp>
#include <cmath>
#include <cstdio>

#include "src/base/text.h"

namespace cairn::monitor {

std::string Printable(std::string_view text) {
  namespace utf = boost::nowide::utf;
  std::string out;
  for (auto at = text.begin(); at != text.end();) {
    const auto begin = at;
    const utf::code_point c = utf::utf_traits<char>::decode(at, text.end());
    const bool control = c < 0x20 || (c >= 0x7f && c < 0xa0);
    const bool direction = (c >= 0x2028 && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);
    if (c == utf::illegal || c == utf::incomplete || control || direction) {
      out += '?';
    } else {
      out.append(begin, at);
    }
  }
  return out;
}

std::string Grouped(uint64_t number) {
  std::string digits = std::to_string(number);
  for (size_t at = digits.size(); at > 3; at -= 3) digits.insert(at - 3, 1, ',');
  return digits;
}

std::string Counted(uint64_t number, std::string_view one, std::string_view many) {
  return Grouped(number) + " " + std::string(number == 1 ? one : many);
}

std::string Rounded(double number) {
  if (number >= 100) return Grouped(std::llround(number));
  char text[16];
  std::snprintf(text, sizeof text, "%.3g", std::round(number * 100) / 100);
  return text;
}

std::string Size(uint64_t bytes) {
  constexpr std::array kUnits = {" B", " KiB", " MiB", " GiB", " TiB"};
  auto value = static_cast<double>(bytes);
  size_t unit = 0;
  for (; value >= 1000 && unit + 1 < kUnits.size(); ++unit) value /= 1024;
  return Rounded(value) + kUnits[unit];
}

std::string Span(uint64_t seconds) {
  constexpr uint64_t kMinute = 60, kHour = 60 * kMinute, kDay = 24 * kHour;
  if (seconds < 2 * kMinute) return std::to_string(seconds) + " s";
  if (seconds < 2 * kHour) return std::to_string(seconds / kMinute) + " min";
  if (seconds < 2 * kDay) return std::to_string(seconds / kHour) + " h";
  return std::to_string(seconds / kDay) + " days";
}

std::string Listed(const std::vector<std::string>& names) {
  if (names.size() < 2) return Join(names, "");
  return Join({names.begin(), names.end() - 1}, ", ") + " and " + names.back();
}

std::string Ago(int64_t time_ms, int64_t now_ms) {
  return Span(now_ms > time_ms ? (now_ms - time_ms) / 1000 : 0) + " ago";
}

std::string TheStoresHave(std::vector<std::string> names) {
  constexpr size_t kMostNames = 4;
  const size_t count = names.size();
  if (count > kMostNames) {
    names.resize(kMostNames);
    names.back() = Grouped(count - kMostNames + 1) + " more";
  }
  return count == 1 ? "The store " + names[0] + " has" : "The stores " + Listed(names) + " have";
}

}  // namespace cairn::monitor
