#include "src/services/s3/protocol/times.h"

#include <absl/strings/ascii.h>
#include <absl/time/time.h>

#include <algorithm>
#include <array>
#include <chrono>

namespace cairn::s3 {
namespace {

// In a layout, these stand for the digits of year, month, day, hour, minute and second. "bbb" is
// the month's name and '_' a blank or the day's first digit. All else stands for itself.
constexpr std::string_view kTimeLetters = "yodhms";
enum TimePart : uint8_t { kYear, kMonth, kDay, kHour, kMinute, kSecond };
using TimeParts = std::array<int, kTimeLetters.size()>;

constexpr std::string_view kMonthNames = "JanFebMarAprMayJunJulAugSepOctNovDec";
constexpr std::string_view kDayNames = "ThuFriSatSunMonTueWed";  // from 1 January 1970
constexpr int64_t kDaySeconds = 86'400;
constexpr int64_t kLastSecond = 253'402'300'799;  // of the year 9999

// Returns the day since 1970.
int64_t TakeApart(int64_t seconds, TimeParts* parts) {
  seconds = std::clamp<int64_t>(seconds, 0, kLastSecond);
  const int64_t days = seconds / kDaySeconds;
  const std::chrono::year_month_day date{std::chrono::sys_days(std::chrono::days(days))};
  const auto of_day = static_cast<int>(seconds % kDaySeconds);
  *parts = {static_cast<int>(date.year()),
            static_cast<int>(static_cast<unsigned>(date.month())),
            static_cast<int>(static_cast<unsigned>(date.day())),
            of_day / 3600,
            of_day / 60 % 60,
            of_day % 60};
  return days;
}

void PutDigits(int number, size_t at, size_t digits, std::string& text) {
  for (; digits > 0; --digits, number /= 10) {
    text[at + digits - 1] = static_cast<char>('0' + number % 10);
  }
}

std::optional<int64_t> ReadTime(std::string_view text, std::string_view layout) {
  if (text.size() != layout.size()) return std::nullopt;
  TimeParts parts = {};
  for (size_t i = 0; i < layout.size(); ++i) {
    const size_t part = kTimeLetters.find(layout[i] == '_' && text[i] != ' ' ? 'd' : layout[i]);
    if (part != std::string_view::npos) {
      if (!absl::ascii_isdigit(text[i])) return std::nullopt;
      parts[part] = parts[part] * 10 + (text[i] - '0');
    } else if (layout[i] == 'b') {
      const size_t month = kMonthNames.find(text.substr(i, 3));
      if (month == std::string_view::npos || month % 3 != 0) return std::nullopt;
      parts[kMonth] = static_cast<int>(month / 3) + 1;
      i += 2;
    } else if (layout[i] != text[i] && layout[i] != '_') {
      return std::nullopt;
    }
  }
  if (layout.find("yyyy") == std::string_view::npos)
    parts[kYear] += parts[kYear] < 70 ? 2000 : 1900;
  const auto date = std::chrono::year(parts[kYear]) / parts[kMonth] / parts[kDay];
  if (!date.ok() || parts[kHour] > 23 || parts[kMinute] > 59 || parts[kSecond] > 59) {
    return std::nullopt;
  }
  return std::chrono::sys_days(date).time_since_epoch().count() * kDaySeconds +
         parts[kHour] * 3600 + parts[kMinute] * 60 + parts[kSecond];
}

}  // namespace

std::string HttpTime(int64_t seconds) {
  TimeParts parts;
  const int64_t days = TakeApart(seconds, &parts);
  std::string text = "www, dd bbb yyyy hh:mm:ss GMT";
  kDayNames.copy(text.data(), 3, days % 7 * 3);
  PutDigits(parts[kDay], 5, 2, text);
  kMonthNames.copy(text.data() + 8, 3, (parts[kMonth] - 1) * 3);
  PutDigits(parts[kYear], 12, 4, text);
  for (const int part : {kHour, kMinute, kSecond}) PutDigits(parts[part], 8 + 3 * part, 2, text);
  return text;
}

std::string XmlTime(int64_t milliseconds) {
  TimeParts parts;
  TakeApart(milliseconds / 1000, &parts);
  std::string text = "yyyy-oo-ddThh:mm:ss.000Z";
  PutDigits(parts[kYear], 0, 4, text);
  for (int part = kMonth; part <= kSecond; ++part) PutDigits(parts[part], 2 + 3 * part, 2, text);
  PutDigits(static_cast<int>(std::max<int64_t>(milliseconds, 0) % 1000), 20, 3, text);
  return text;
}

std::string AmzTime(int64_t seconds) {
  TimeParts parts;
  TakeApart(seconds, &parts);
  std::string text = "yyyyooddThhmmssZ";
  PutDigits(parts[kYear] * 10'000 + parts[kMonth] * 100 + parts[kDay], 0, 8, text);
  PutDigits(parts[kHour] * 10'000 + parts[kMinute] * 100 + parts[kSecond], 9, 6, text);
  return text;
}

std::optional<int64_t> ParseHttpTime(std::string_view text) {
  const size_t blank = text.find(' ');  // after the day's name, which adds nothing
  if (blank == std::string_view::npos) return std::nullopt;
  for (const std::string_view layout :
       {"dd bbb yyyy hh:mm:ss GMT", "d bbb yyyy hh:mm:ss GMT", "dd bbb yyyy hh:mm:ss +0000",
        "dd bbb yyyy hh:mm:ss -0000", "dd-bbb-yy hh:mm:ss GMT", "bbb _d hh:mm:ss yyyy"}) {
    if (const auto seconds = ReadTime(text.substr(blank + 1), layout)) return seconds;
  }
  return std::nullopt;
}

std::optional<int64_t> ParseXmlTime(std::string_view text) {
  constexpr std::string_view kLayout = "yyyy-oo-ddThh:mm:ss";
  if (text.size() <= kLayout.size()) return std::nullopt;
  std::string_view rest = text.substr(kLayout.size());
  if (rest.starts_with('.')) {
    rest.remove_prefix(std::min(rest.find_first_not_of("0123456789", 1), rest.size()));
  }
  return rest == "Z" ? ReadTime(text.substr(0, kLayout.size()), kLayout) : std::nullopt;
}

std::optional<int64_t> ParseXmlMillis(std::string_view text) {
  absl::Time time;
  if (!absl::ParseTime(absl::RFC3339_full, std::string(text), &time, nullptr)) return std::nullopt;
  const int64_t millis = absl::ToUnixMillis(time);
  return millis >= 0 && millis / 1000 <= kLastSecond ? std::optional(millis) : std::nullopt;
}

std::optional<int64_t> ParseAmzTime(std::string_view text) {
  return ReadTime(text, "yyyyooddThhmmssZ");
}

}  // namespace cairn::s3
