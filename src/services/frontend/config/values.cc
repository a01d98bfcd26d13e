#include "src/services/frontend/config/values.h"

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <utility>

namespace cairn::config {
namespace {

struct Unit {
  std::string_view name;
  int64_t nanos;
};

// Longer names come before their own prefixes.
constexpr std::array kUnits = {
    Unit{"ns", 1},
    Unit{"us", 1'000},
    Unit{"µs", 1'000},
    Unit{"ms", 1'000'000},
    Unit{"s", 1'000'000'000},
    Unit{"m", 60'000'000'000},
    Unit{"h", 3'600'000'000'000},
};

const Unit* UnitAt(std::string_view text) {
  for (const Unit& unit : kUnits) {
    if (text.starts_with(unit.name)) return &unit;
  }
  return nullptr;
}

}  // namespace

std::optional<bool> ParseBool(std::string_view text) {
  const std::string lower = absl::AsciiStrToLower(std::string(text));
  for (const std::string_view yes : {"1", "t", "true", "y", "yes", "on"}) {
    if (lower == yes) return true;
  }
  for (const std::string_view no : {"0", "f", "false", "n", "no", "off"}) {
    if (lower == no) return false;
  }
  return std::nullopt;
}

namespace {

// "8.5e+09", as Helm writes large numbers.
std::optional<int64_t> ParseWholeFloat(std::string_view text) {
  constexpr double kExact = 9007199254740992.0;  // 2^53: beyond it a double skips whole numbers
  if (text.find_first_not_of("0123456789.eE+-") != std::string_view::npos) return std::nullopt;
  double value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  if (value < 0 || value > kExact || value != std::floor(value)) return std::nullopt;
  return static_cast<int64_t>(value);
}

}  // namespace

std::optional<int64_t> ParseInteger(std::string_view text) {
  const bool negative = text.starts_with('-');
  if (negative || text.starts_with('+')) text.remove_prefix(1);
  int base = 10;
  if (text.size() > 1 && text[0] == '0') {
    const char kind = static_cast<char>(text[1] | 0x20);
    base = kind == 'x' ? 16 : kind == 'o' ? 8 : kind == 'b' ? 2 : 10;
    if (base != 10) text.remove_prefix(2);
    if (base == 10 && text[1] >= '0' && text[1] <= '9') return std::nullopt;
  }
  uint64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, base);
  if (error != std::errc() || end != text.data() + text.size()) {
    const auto whole = base == 10 ? ParseWholeFloat(text) : std::nullopt;
    if (!whole) return std::nullopt;
    value = static_cast<uint64_t>(*whole);
  }
  if (value > static_cast<uint64_t>(INT64_MAX)) return std::nullopt;
  return negative ? -static_cast<int64_t>(value) : static_cast<int64_t>(value);
}

std::optional<int64_t> ParsePadded(std::string_view text) {
  if (const auto number = ParseInteger(text)) return number;
  const bool sign = text.starts_with('-') || text.starts_with('+');
  std::string digits(text.substr(sign ? 1 : 0));
  digits.erase(0, std::min(digits.find_first_not_of('0'), digits.size()));
  if (digits.find_first_not_of("0123456789") != std::string::npos) return std::nullopt;
  if (digits.empty()) return text.ends_with('0') ? std::optional<int64_t>(0) : std::nullopt;
  return ParseInteger(std::string(text.substr(0, sign ? 1 : 0)) + digits);
}

std::optional<env::Duration> ParseDuration(std::string_view text) {
  const bool negative = text.starts_with('-');
  if (negative || text.starts_with('+')) text.remove_prefix(1);
  if (text == "0") return env::Duration(0);
  if (text.empty()) return std::nullopt;
  double total = 0;
  while (!text.empty()) {
    const size_t digits = text.find_first_not_of("0123456789.");
    if (digits == 0 || digits == std::string_view::npos) return std::nullopt;
    double number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + digits, number);
    if (error != std::errc() || end != text.data() + digits) return std::nullopt;
    text.remove_prefix(digits);
    const Unit* unit = UnitAt(text);
    if (unit == nullptr) return std::nullopt;
    text.remove_prefix(unit->name.size());
    total += number * static_cast<double>(unit->nanos);
  }
  if (total >= 9.2e18) return std::nullopt;
  const auto nanos = static_cast<int64_t>(std::llround(total));
  return env::Duration(negative ? -nanos : nanos);
}

std::optional<int64_t> ParseSize(std::string_view text) {
  std::string number = absl::AsciiStrToLower(std::string(text));
  if (number.ends_with('b')) number.pop_back();
  const bool binary = number.ends_with('i');
  if (binary) number.pop_back();
  const size_t power = number.empty() ? 0 : std::string_view("kmgt").find(number.back()) + 1;
  if (power > 0) number.pop_back();
  double bytes = 0;
  const bool valid = absl::SimpleAtod(number, &bytes) && (power > 0 || !binary);
  bytes *= std::pow(binary ? 1024 : 1000, power);
  if (!valid || !(bytes >= 1 && bytes < 1e18)) return std::nullopt;
  return static_cast<int64_t>(bytes);
}

}  // namespace cairn::config
