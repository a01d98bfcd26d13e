// The reducer `aggregate`.
//
// The key of a SortRecord is TYPE:ID, terminated (keys.h). For the types that count different values,
// the value follows in that key. The sort then brings equal values together, and no set of them is
// held in memory.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "src/base/status.h"
#include "src/services/jobs/core/buffer.h"
#include "src/services/jobs/core/context.h"
#include "src/services/jobs/core/keys.h"

namespace cairn::jobs {

enum class AggregateType {
  kLongSum,
  kLongMax,
  kLongMin,
  kDoubleSum,
  kStringMax,
  kStringMin,
  kUniqCount,
  kHistogram,
};

// Makes the two parts of a SortRecord of a mapper's line. InvalidArgument: unknown type, bad number.
Status EncodeAggregate(KeyValue pair, Buffer& sort_key, Buffer& sort_value);

// Joins records with equal keys into one. It only passes on those of DoubleValueSum: partial sums
// would round differently with other splits or buffers.
class AggregateCombiner final : public RecordSink {
 public:
  explicit AggregateCombiner(RecordSink& out) : out_(out) {}

  void Add(const SortRecord& record) override;
  void EndPartition() override;

  uint64_t records_in() const { return records_in_; }
  uint64_t records_out() const { return records_out_; }

 private:
  void Flush();

  RecordSink& out_;
  AggregateType type_ = AggregateType::kLongSum;
  Buffer key_;  // empty: there is no record yet
  Buffer value_;
  uint64_t records_in_ = 0;
  uint64_t records_out_ = 0;
};

// Takes the records of an AggregateCombiner, and writes a line of the output for each TYPE:ID.
class AggregateReducer final : public RecordSink {
 public:
  AggregateReducer(TaskContext& context, LineSink& out) : context_(context), out_(out) {}

  void Add(const SortRecord& record) override;
  void EndPartition() override;

  uint64_t groups() const { return groups_; }

 private:
  void EndGroup();

  TaskContext& context_;
  LineSink& out_;
  Buffer lines_;
  uint64_t groups_ = 0;

  // Of the current TYPE:ID.
  Buffer encoded_;  // empty: there is none yet
  Buffer key_;
  AggregateType type_ = AggregateType::kLongSum;
  Buffer text_;
  double sum_ = 0;
  uint64_t values_ = 0;
  std::map<int64_t, uint64_t> values_by_count_;
};

// As Java prints it: "3.0", "1.0E10".
std::string JavaDouble(double value);

}  // namespace cairn::jobs
