// MetricsText: one page in the text format of Prometheus, version 0.0.4.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/duration_histogram.h"

namespace cairn::frontend {

// Values with the same name must be added one after another. A help text is one line without a
// backslash.
class MetricsText {
 public:
  struct Label {
    std::string name;
    std::string value;
  };
  using Labels = std::vector<Label>;

  void Counter(std::string_view name, std::string_view help, double value,
               const Labels& labels = {});
  void Gauge(std::string_view name, std::string_view help, double value, const Labels& labels = {});
  void Histogram(std::string_view name, std::string_view help, const DurationHistogram& histogram,
                 const Labels& labels = {});
  // `counts[i]`: observations in (2^(i-1), 2^i]. The last one counts everything above.
  void PowersOfTwo(std::string_view name, std::string_view help, std::span<const uint64_t> counts,
                   double sum);

  const std::string& Text() const { return text_; }

 private:
  void Begin(std::string_view name, std::string_view help, std::string_view type);
  // One line of the family that was begun last. `bound` is that of a bucket.
  void Sample(std::string_view suffix, const Labels& labels, std::string_view value,
              std::string_view bound = "");

  std::string family_;
  std::string text_;
};

}  // namespace cairn::frontend
