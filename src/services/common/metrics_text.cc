#include "src/services/common/metrics_text.h"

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
  Begin(name, help, "counter");
  Sample("", labels, Decimal(value));
}

void MetricsText::Gauge(std::string_view name, std::string_view help, double value,
                        const Labels& labels) {
  Begin(name, help, "gauge");
  Sample("", labels, Decimal(value));
}

void MetricsText::Histogram(std::string_view name, std::string_view help,
                            const DurationHistogram& histogram, const Labels& labels) {
  Begin(name, help, "histogram");
  const std::string count = std::to_string(histogram.count());
  Sample("_count", labels, count);
  Sample("_sum", labels, Decimal(histogram.sum_seconds()));
  for (size_t i = 0; i < histogram.buckets(); ++i) {
    Sample("_bucket", labels, std::to_string(histogram.CumulativeCount(i)),
           Decimal(histogram.UpperBoundSeconds(i)));
  }
  Sample("_bucket", labels, count, "+Inf");
}

void MetricsText::PowersOfTwo(std::string_view name, std::string_view help,
                              std::span<const uint64_t> counts, double sum) {
  Begin(name, help, "histogram");
  Sample("_count", {}, std::to_string(std::reduce(counts.begin(), counts.end())));
  Sample("_sum", {}, Decimal(sum));
  uint64_t so_far = 0;
  for (size_t i = 0; i < counts.size(); ++i) {
    so_far += counts[i];
    Sample("_bucket", {}, std::to_string(so_far),
           i + 1 < counts.size() ? std::to_string(uint64_t{1} << i) : "+Inf");
  }
}

void MetricsText::Begin(std::string_view name, std::string_view help, std::string_view type) {
  if (name == family_) return;
  family_ = name;
  text_.append("# HELP ").append(name).append(" ").append(help).append("\n");
  text_.append("# TYPE ").append(name).append(" ").append(type).append("\n");
}

void MetricsText::Sample(std::string_view suffix, const Labels& labels, std::string_view value,
                         std::string_view bound) {
  text_.append(family_).append(suffix);
  bool first = true;
  const auto add = [&](std::string_view name, std::string_view text) {
    text_.append(std::exchange(first, false) ? "{" : ",").append(name).append("=\"");
    for (const char c : text) {
      if (c == '\\' || c == '"' || c == '\n') text_ += '\\';
      text_ += c == '\n' ? 'n' : c;
    }
    text_ += '"';
  };
  for (const Label& label : labels) add(label.name, label.value);
  if (!bound.empty()) add("le", bound);
  text_.append(first ? " " : "} ").append(value).append("\n");
}

}  // namespace cairn::frontend
