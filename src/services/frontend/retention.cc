#include "src/services/frontend/retention.h"

#include <absl/strings/ascii.h>
#include <absl/strings/numbers.h>

#include <algorithm>
#include <chrono>
#include <set>

#include "src/base/invalid.h"
#include "src/base/text.h"

namespace cairn::frontend {
namespace {

constexpr std::array<std::string_view, Retention::kPeriods> kPeriodNames = {
    "last", "hourly", "daily", "weekly", "monthly", "yearly"};

}  // namespace

Result<Retention> Retention::Parse(std::string_view text) {
  Retention rule;
  for (const std::string_view item : SplitList(text)) {
    const std::vector<std::string_view> sides = Split(item, '=');
    const std::string name = absl::AsciiStrToLower(std::string(Trim(sides.front())));
    const auto period =
        static_cast<size_t>(std::ranges::find(kPeriodNames, name) - kPeriodNames.begin());
    if (sides.size() != 2 || period == kPeriods || rule.counts[period] != 0 ||
        !absl::SimpleAtoi(std::string(sides.back()), &rule.counts[period])) {
      return Invalid(Quoted(item) + " does not fit; write a rule such as hourly=24,daily=7. " +
                     "It may name each of last, hourly, daily, weekly, monthly and yearly once");
    }
  }
  if (std::ranges::max(rule.counts) > 0) return rule;
  return Invalid("the rule " + Quoted(text) + " keeps nothing; write one such as daily=7");
}

int64_t Retention::NumberOf(Period period, int64_t unix_seconds) {
  const int64_t day = unix_seconds / 86400;
  const std::chrono::year_month_day date{std::chrono::sys_days(std::chrono::days(day))};
  const int64_t year = static_cast<int>(date.year());
  if (period == kHourly) return unix_seconds / 3600;
  if (period == kDaily) return day;
  if (period == kWeekly) return (day + 3) / 7;  // 1970 began on a Thursday
  return period == kMonthly ? year * 12 + static_cast<unsigned>(date.month()) : year;
}

std::vector<bool> Retention::Keeps(std::span<const int64_t> unix_seconds) const {
  std::vector<bool> keeps(unix_seconds.size());
  for (uint8_t period = 0; period < kPeriods; ++period) {
    std::set<int64_t> seen;
    for (size_t i = 0; i < keeps.size() && seen.size() < counts[period]; ++i) {
      const int64_t number = period == kLast
                                 ? static_cast<int64_t>(i)
                                 : NumberOf(static_cast<Period>(period), unix_seconds[i]);
      if (seen.insert(number).second) keeps[i] = true;
    }
  }
  return keeps;
}

std::string Retention::Text() const {
  std::vector<std::string> items;
  for (size_t period = 0; period < kPeriods; ++period) {
    if (counts[period] > 0)
      items.push_back(std::string(kPeriodNames[period]) + "=" + std::to_string(counts[period]));
  }
  return Join(items, ",");
}

}  // namespace cairn::frontend
