#include "src/services/frontend/metrics_text.h"

#include <algorithm>
#include <charconv>
#include <numeric>
#include <utility>

namespace cairn::frontend {
namespace {

// The bounds of buckets are labels, so another spelling would begin other time series.
std::string Decimal(double value) {
  char text[32];
  return {text, std::to_chars(text, text + sizeof text, value, std::chars_format::general, 16).ptr};
}

}  // namespace

void MetricsText::Counter(std::string_view name, std::string_view help, double value,
                          const Labels& labels) {
  FamilyOf(name, help, "counter").Sample("", labels, value);
}

void MetricsText::Gauge(std::string_view name, std::string_view help, double value,
                        const Labels& labels) {
  FamilyOf(name, help, "gauge").Sample("", labels, value);
}

void MetricsText::Histogram(std::string_view name, std::string_view help,
                            const DurationHistogram& histogram, const Labels& labels) {
  Family& family = FamilyOf(name, help, "histogram");
  const auto count = static_cast<double>(histogram.count());
  family.Sample("_count", labels, count);
  family.Sample("_sum", labels, histogram.sum_seconds());
  for (size_t i = 0; i < histogram.buckets(); ++i) {
    family.Sample("_bucket", labels, static_cast<double>(histogram.CumulativeCount(i)),
                  Decimal(histogram.UpperBoundSeconds(i)));
  }
  family.Sample("_bucket", labels, count, "+Inf");
}

void MetricsText::PowersOfTwo(std::string_view name, std::string_view help,
                              std::span<const uint64_t> counts, double sum) {
  Family& family = FamilyOf(name, help, "histogram");
  family.Sample("_count", {}, static_cast<double>(std::reduce(counts.begin(), counts.end())));
  family.Sample("_sum", {}, sum);
  uint64_t so_far = 0;
  for (size_t i = 0; i < counts.size(); ++i) {
    so_far += counts[i];
    family.Sample("_bucket", {}, static_cast<double>(so_far),
                  i + 1 < counts.size() ? std::to_string(uint64_t{1} << i) : "+Inf");
  }
}

void MetricsText::Add(const MetricsText& other) {
  for (const Family& theirs : other.families_) {
    Family& family = FamilyOf(theirs.name, theirs.help, theirs.type);
    for (const auto& [series, value] : theirs.samples) family.Add(series, value);
  }
}

std::string MetricsText::Text() const {
  std::string text;
  for (const Family& family : families_) {
    text.append("# HELP ").append(family.name).append(" ").append(family.help).append("\n");
    text.append("# TYPE ").append(family.name).append(" ").append(family.type).append("\n");
    for (const auto& [series, value] : family.samples)
      text.append(family.name).append(series).append(" ").append(Decimal(value)).append("\n");
  }
  return text;
}

MetricsText::Family& MetricsText::FamilyOf(std::string_view name, std::string_view help,
                                           std::string_view type) {
  // It is usually the last one.
  const auto found = std::ranges::find(families_.rbegin(), families_.rend(), name, &Family::name);
  if (found != families_.rend()) return *found;
  return families_.emplace_back(Family{std::string(name), std::string(help), std::string(type)});
}

void MetricsText::Family::Add(const std::string& series, double value) {
  const auto [place, added] = places.try_emplace(series, samples.size());
  if (added) samples.emplace_back(series, 0);
  samples[place->second].second += value;
}

void MetricsText::Family::Sample(std::string_view suffix, const Labels& labels, double value,
                                 std::string_view bound) {
  std::string series(suffix);
  bool first = true;
  const auto add = [&](std::string_view key, std::string_view text) {
    series.append(std::exchange(first, false) ? "{" : ",").append(key).append("=\"");
    for (const char c : text) {
      if (c == '\\' || c == '"' || c == '\n') series += '\\';
      series += c == '\n' ? 'n' : c;
    }
    series += '"';
  };
  for (const Label& label : labels) add(label.name, label.value);
  if (!bound.empty()) add("le", bound);
  Add(first ? series : series + '}', value);
}

}  // namespace cairn::frontend
