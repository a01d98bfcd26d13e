// MetricsText: one page in the text format of Prometheus, version 0.0.4.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/duration_histogram.h"

namespace cairn::frontend {

// Values with the same name and labels are added up, so each loop can report its own share. A help
// text is one line without a backslash.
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
  void Add(const MetricsText& other);

  std::string Text() const;

 private:
  struct Family {
    void Add(const std::string& series, double value);
    // `bound` is that of a bucket.
    void Sample(std::string_view suffix, const Labels& labels, double value,
                std::string_view bound = "");

    std::string name, help, type;
    std::vector<std::pair<std::string, double>> samples = {};  // in the order of their first use
    std::map<std::string, size_t> places = {};                 // in `samples`
  };

  Family& FamilyOf(std::string_view name, std::string_view help, std::string_view type);

  std::vector<Family> families_;
};

}  // namespace cairn::frontend
