#include "src/services/jobs/core/aggregate.h"

#include <absl/strings/match.h>
#include <absl/strings/numbers.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <optional>

#include "src/base/quoted.h"

namespace cairn::jobs {
namespace {

// Integers travel in 128 bits, so that only the final result can overflow, and no partial sum.
using Wide = __int128;

// In the order of AggregateType.
constexpr std::array<absl::string_view, 8> kAggregateNames = {
    "LongValueSum",   "LongValueMax",   "LongValueMin",   "DoubleValueSum",
    "StringValueMax", "StringValueMin", "UniqValueCount", "ValueHistogram"};

std::optional<AggregateType> AggregateTypeOf(std::string_view key) {
  const size_t colon = key.find(':');
  if (colon == std::string_view::npos) return std::nullopt;
  const absl::string_view name(key.data(), colon);
  auto found = std::find(kAggregateNames.begin(), kAggregateNames.end(), name);
  if (found == kAggregateNames.end()) {
    found =
        std::find_if(kAggregateNames.begin(), kAggregateNames.end(),
                     [&](absl::string_view known) { return absl::EqualsIgnoreCase(known, name); });
  }
  if (found == kAggregateNames.end()) return std::nullopt;
  return static_cast<AggregateType>(found - kAggregateNames.begin());
}

std::string QuotedStart(std::string_view text) {
  return Quoted(text.substr(0, 200)) + (text.size() > 200 ? "..." : "");
}

Status UnknownAggregate(std::string_view key) {
  std::string message = "the mapper wrote the key " + QuotedStart(key) +
                        ", but aggregate needs TYPE:ID, a tab and a value. The types are";
  for (const absl::string_view name : kAggregateNames) {
    message += " " + std::string(name) + (name == kAggregateNames.back() ? "" : ",");
  }
  return {StatusCode::kInvalidArgument, message};
}

Status BadAggregateValue(KeyValue pair, std::string_view needed) {
  return {StatusCode::kInvalidArgument, "the mapper wrote " + QuotedStart(pair.value) +
                                            " for the key " + QuotedStart(pair.key) +
                                            ", which needs " + std::string(needed)};
}

template <class T>
void AppendRaw(T value, Buffer& to) {
  StoreAs(to.Room(sizeof value), value);
  to.Commit(sizeof value);
}

Status AppendInteger(KeyValue pair, Buffer& to) {
  int64_t number = 0;
  if (!absl::SimpleAtoi({pair.value.data(), pair.value.size()}, &number)) {
    return BadAggregateValue(pair, "a whole number of 64 bits");
  }
  AppendRaw(Wide{number}, to);
  return OkStatus();
}

// The number of different values, then minimum, median, maximum, mean and deviation of their counts.
std::string HistogramReport(const std::map<int64_t, uint64_t>& values_by_count, uint64_t values) {
  Wide total = 0;
  int64_t median = 0;
  uint64_t seen = 0;
  for (const auto& [count, times] : values_by_count) {
    if (seen <= values / 2) median = count;
    seen += times;
    total += Wide{count} * times;
  }
  const double mean = static_cast<double>(total) / static_cast<double>(values);
  double squares = 0;
  for (const auto& [count, times] : values_by_count) {
    const double distance = static_cast<double>(count) - mean;
    // One by one, to round as Hadoop does.
    for (uint64_t i = 0; i < times; ++i) squares += distance * distance;
  }
  return std::to_string(values) + "\t" + std::to_string(values_by_count.begin()->first) + "\t" +
         std::to_string(median) + "\t" + std::to_string(values_by_count.rbegin()->first) + "\t" +
         JavaDouble(mean) + "\t" + JavaDouble(std::sqrt(squares / static_cast<double>(values)));
}

}  // namespace

std::string JavaDouble(double value) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return value < 0 ? "-Infinity" : "Infinity";
  const bool plain = value == 0 || (std::abs(value) >= 1e-3 && std::abs(value) < 1e7);
  std::array<char, 32> digits;
  char* end = std::to_chars(digits.data(), digits.data() + digits.size(), value,
                            plain ? std::chars_format::fixed : std::chars_format::scientific)
                  .ptr;
  char* e = std::find(digits.data(), end, 'e');
  std::string text(digits.data(), e);
  if (text.find('.') == std::string::npos) text += ".0";
  return plain ? text : text + "E" + std::to_string(std::stoi(std::string(e + 1, end)));
}

Status EncodeAggregate(KeyValue pair, Buffer& sort_key, Buffer& sort_value) {
  const std::optional<AggregateType> type = AggregateTypeOf(pair.key);
  if (!type) return UnknownAggregate(pair.key);
  AppendTerminated(pair.key, sort_key);
  switch (*type) {
    case AggregateType::kLongSum:
    case AggregateType::kLongMax:
    case AggregateType::kLongMin:
      return AppendInteger(pair, sort_value);
    case AggregateType::kDoubleSum: {
      double number = 0;
      if (!absl::SimpleAtod({pair.value.data(), pair.value.size()}, &number)) {
        return BadAggregateValue(pair, "a number");
      }
      AppendRaw(number, sort_value);
      break;
    }
    case AggregateType::kStringMax:
    case AggregateType::kStringMin:
      sort_value.Append(pair.value);
      break;
    case AggregateType::kUniqCount:
      sort_key.Append(pair.value);
      break;
    case AggregateType::kHistogram: {
      const size_t tab = pair.value.rfind('\t');
      sort_key.Append(pair.value.substr(0, tab));
      const bool counted = tab != std::string_view::npos;
      return AppendInteger({pair.key, counted ? pair.value.substr(tab + 1) : "1"}, sort_value);
    }
  }
  return OkStatus();
}

void AggregateCombiner::Add(const SortRecord& record) {
  records_in_ += record.count;
  const bool first = !SameBytes(record.key, key_.view());
  if (first) {
    Flush();
    key_.Assign(record.key);
    value_.Assign(record.value);
    type_ = AggregateTypeOf(record.key).value_or(AggregateType::kUniqCount);
  }
  const auto number = LoadAs<Wide>(record.value.data());
  const auto so_far = LoadAs<Wide>(value_.data());
  switch (type_) {
    case AggregateType::kLongSum:
    case AggregateType::kHistogram:
      StoreAs(value_.data(), (first ? 0 : so_far) + number * record.count);
      break;
    case AggregateType::kLongMax:
      StoreAs(value_.data(), std::max(so_far, number));
      break;
    case AggregateType::kLongMin:
      StoreAs(value_.data(), std::min(so_far, number));
      break;
    case AggregateType::kStringMax:
      if (record.value > value_.view()) value_.Assign(record.value);
      break;
    case AggregateType::kStringMin:
      if (record.value < value_.view()) value_.Assign(record.value);
      break;
    case AggregateType::kDoubleSum:
      out_.Add(record);
      records_out_ += record.count;
      break;
    case AggregateType::kUniqCount:
      break;
  }
}

void AggregateCombiner::Flush() {
  if (!key_.empty() && type_ != AggregateType::kDoubleSum) {
    out_.Add({key_.view(), value_.view(), 1});
    ++records_out_;
  }
  key_.Clear();
}

void AggregateCombiner::EndPartition() {
  Flush();
  out_.EndPartition();
}

void AggregateReducer::Add(const SortRecord& record) {
  if (encoded_.empty() || !record.key.starts_with(encoded_.view())) {
    EndGroup();
    encoded_.Assign(record.key.substr(0, ReadTerminated(record.key, key_)));
    type_ = AggregateTypeOf(key_.view()).value_or(AggregateType::kUniqCount);
  }
  ++values_;
  if (type_ == AggregateType::kDoubleSum) {
    for (uint64_t i = 0; i < record.count; ++i) sum_ += LoadAs<double>(record.value.data());
  } else if (type_ == AggregateType::kStringMax || type_ == AggregateType::kStringMin) {
    text_.Assign(record.value);
  } else if (type_ != AggregateType::kUniqCount) {
    const auto wide = LoadAs<Wide>(record.value.data());
    const auto number = static_cast<int64_t>(wide);
    if (number != wide) {
      context_.Check(
          {StatusCode::kInvalidArgument, "the sum for " + QuotedStart(key_.view()) +
                                             " does not fit into 64 bits; use DoubleValueSum"});
    } else if (type_ == AggregateType::kHistogram) {
      ++values_by_count_[number];
    } else {
      text_.Assign(std::to_string(number));
    }
  }
}

void AggregateReducer::EndGroup() {
  if (encoded_.empty() || !context_.ok()) return;
  if (type_ == AggregateType::kDoubleSum) text_.Assign(JavaDouble(sum_));
  if (type_ == AggregateType::kUniqCount) text_.Assign(std::to_string(values_));
  if (type_ == AggregateType::kHistogram) text_.Assign(HistogramReport(values_by_count_, values_));
  lines_.Append(key_.view().substr(key_.view().find(':') + 1));
  lines_.Append(context_.spec().output_separator);
  lines_.Append(text_.view());
  lines_.Append('\n');
  ++groups_;
  encoded_.Clear();
  key_.Clear();
  sum_ = 0;
  values_ = 0;
  values_by_count_.clear();
  if (lines_.size() < context_.buffers().buffer_bytes) return;
  out_.Write(lines_.view());
  lines_.Clear();
}

void AggregateReducer::EndPartition() {
  EndGroup();
  out_.Write(lines_.view());
  lines_.Clear();
}

}  // namespace cairn::jobs
