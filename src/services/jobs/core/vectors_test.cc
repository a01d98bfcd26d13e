// Results of Hadoop's own classes, and more cases of the same rules.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <fstream>

#include "src/base/text.h"
#include "src/services/jobs/core/aggregate.h"
#include "src/services/jobs/core/keys.h"
#include "src/services/jobs/core/testing/memory_job.h"

namespace cairn::jobs::vectors_test {
namespace {

using Settings = std::map<std::string, std::string>;
using ::testing::HasSubstr;

struct Row {
  std::string settings, input, result;
};

std::string Unescaped(std::string_view text) {
  std::string bytes;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '\\') {
      bytes += text[i];
    } else if (text[++i] == 'x') {
      bytes += static_cast<char>(std::stoi(std::string(text.substr(i + 1, 2)), nullptr, 16));
      i += 2;
    } else {
      bytes += text[i] == 't' ? '\t' : text[i] == 'r' ? '\r' : '\n';
    }
  }
  return bytes;
}

std::vector<Row> Rows(std::string_view what, size_t expected) {
  std::ifstream file("src/services/jobs/core/testdata/vectors.tsv");
  std::vector<Row> rows;
  for (std::string line; std::getline(file, line);) {
    const auto cells = cairn::Split(line, '\t');
    if (cells[0] == what)
      rows.push_back({Unescaped(cells[1]), Unescaped(cells[2]), Unescaped(cells[3])});
  }
  EXPECT_EQ(rows.size(), expected);
  return rows;
}

std::string KeyOptions(const Row& row) { return row.settings.substr(row.settings.rfind(';') + 2); }

std::string Lines(std::string_view items, const std::string& prefix = "") {
  std::string lines;
  for (const auto item : cairn::Split(items, '|')) lines += prefix + std::string(item) + "\n";
  return lines;
}

// The only part, or the error. Small sizes make the records meet in merges too.
std::string Output(Settings settings, const std::string& input, bool small = false) {
  RandomJob job;
  job.files["in"] = input;
  job.buffers.sort_bytes = small ? 150 : 1 << 16;
  if (small) settings["mapreduce.job.maps"] = "3";
  MemoryJob run;
  const Status status = run.Run(TestSpec(settings), job);
  return status.ok() ? run.output.at("part-00000") : status.ToString();
}

Settings Ordered(const std::string& options) {
  return {{"mapreduce.job.output.key.comparator.class", "KeyFieldBasedComparator"},
          {"mapreduce.partition.keycomparator.options", options},
          {"mapreduce.map.output.key.field.separator", ":"},
          {"stream.map.output", "keyonlytext"}};
}

const Settings kAggregate = {{std::string(property::kReducer), "aggregate"}};

TEST(Vectors, HashPartitioner) {
  const Spec spec = TestSpec({{"mapreduce.job.reduces", "1000"}});
  for (const Row& row : Rows("HashPartitioner", 7)) {
    EXPECT_EQ(std::to_string(PartitionOf(spec, row.input)), row.result) << row.input;
  }
}

TEST(Vectors, KeyFieldPartitioner) {
  for (const Row& row : Rows("KeyFieldBasedPartitioner", 18)) {
    const Spec spec = TestSpec({{"mapreduce.job.reduces", "1000"},
                                {std::string(property::kPartitioner), "KeyFieldBasedPartitioner"},
                                {"mapreduce.map.output.key.field.separator", "."},
                                {"mapreduce.partition.keypartitioner.options", KeyOptions(row)}});
    EXPECT_EQ(std::to_string(PartitionOf(spec, row.input)), row.result)
        << row.settings << row.input;
  }
}

TEST(Vectors, KeyFieldComparator) {
  for (const Row& row : Rows("KeyFieldBasedComparator", 11)) {
    for (const bool small : {false, true}) {
      EXPECT_EQ(Output(Ordered(KeyOptions(row)), Lines(row.input), small), Lines(row.result))
          << row.settings;
    }
  }
}

TEST(Vectors, Aggregate) {
  for (const Row& row : Rows("aggregate", 11)) {
    for (const bool small : {false, true}) {
      EXPECT_EQ(Output(kAggregate, Lines(row.input, row.settings + ":id\t"), small),
                "id\t" + row.result + "\n");
    }
  }
}

TEST(Vectors, Text) {
  for (const Row& row : Rows("text in and out", 3)) EXPECT_EQ(Output({}, row.input), row.result);
}

TEST(Keys, CharactersBeyondUtf16sFirstPlaneAreTwoUnits) {
  Spec spec;
  spec.partitioner = Spec::Partitioner::kKeyFields;
  spec.reducers = INT32_MAX;
  EXPECT_EQ(PartitionOf(spec, "\xf0\x9f\x98\x80"), 31u * 0xd83d + 0xde00);
  EXPECT_EQ(PartitionOf(spec, "\xe2\x82!"), 31u * 0xfffd + '!');
}

TEST(Keys, NumbersOfAnyLength) {
  const std::string big(254, '9'), bigger = "1" + big, biggest = "1" + big + big + big;
  const std::string sorted =
      Lines("-" + biggest + "|-" + bigger + "|-" + big +
            "|-10|-9.51|-9.5|-9|-.5|0|.05|0.5|9|9.05|9.5|10|" + big + "|" + bigger + "|" + biggest);
  const std::string backwards = Output(Ordered("-nr"), sorted);
  EXPECT_TRUE(backwards.starts_with(Lines(biggest + "|" + bigger + "|" + big + "|10|9.5")));
  EXPECT_EQ(Output(Ordered("-n"), backwards), sorted);
  for (const char* equal : {"1.50|01.5|1.5x|1.5", "0|-0|-0.0|00|.0"}) {
    EXPECT_EQ(Output(Ordered("-n"), Lines(equal)), Lines(equal));
  }
}

TEST(Keys, AShorterRangeComesFirstWhateverFollows) {
  using std::string_literals::operator""s;
  EXPECT_EQ(Output(Ordered("-k1,1 -k2,2"), Lines("a\1:a|a\0:b|a:c"s)), Lines("a:c|a\0:b|a\1:a"s));
  EXPECT_EQ(Output(Ordered("-k1,1r -k2,2"), Lines("a:a|a\0:b|ab:c"s)), Lines("ab:c|a\0:b|a:a"s));
}

TEST(Aggregates, ComeInTheOrderOfTypeAndId) {
  EXPECT_EQ(Output(kAggregate, Lines("UniqValueCount:a\tz|UniqValueCount:ab\t|LongValueSum:b:c\t+2|"
                                     "UniqValueCount:a\t|LongValueSum:b:c\t+2|StringValueMin:\tx")),
            "b:c\t4\n\tx\na\t2\nab\t1\n");
}

TEST(Aggregates, BadLinesFail) {
  EXPECT_THAT(Output(kAggregate, "Sum:a\t1\n"),
              HasSubstr("\"Sum:a\", but aggregate needs TYPE:ID"));
  EXPECT_THAT(Output(kAggregate, "LongValueSum\t1\n"), HasSubstr("needs TYPE:ID"));
  EXPECT_THAT(Output(kAggregate, "LongValueMax:a\t1.5\n"), HasSubstr("\"1.5\" for the key"));
  EXPECT_THAT(Output(kAggregate, "DoubleValueSum:a\t1,5\n"), HasSubstr("needs a number"));
  EXPECT_THAT(Output(kAggregate, "ValueHistogram:a\tb\tc\n"), HasSubstr("a whole number"));
}

TEST(Aggregates, OnlyTheFinalSumMustFit) {
  const std::string most = std::to_string(INT64_MAX);
  EXPECT_EQ(Output(kAggregate, Lines(most + "|" + most + "|-" + most, "LongValueSum:a\t"), true),
            "a\t" + most + "\n");
  EXPECT_THAT(Output(kAggregate, Lines(most + "|1", "LongValueSum:a\t")),
              HasSubstr("does not fit"));
}

TEST(Aggregates, DoublesAreAddedInTheOrderOfTheInput) {
  const std::string input = Lines("1e16|1|1|1|1|1|1|1|1|-1e16", "DoubleValueSum:a\t");
  for (const bool small : {false, true}) EXPECT_EQ(Output(kAggregate, input, small), "a\t0.0\n");
}

TEST(Aggregates, DoublesLookAsInJava) {
  EXPECT_EQ(JavaDouble(9999999), "9999999.0");
  EXPECT_EQ(JavaDouble(1e7), "1.0E7");
  EXPECT_EQ(JavaDouble(-0.001), "-0.001");
  EXPECT_EQ(JavaDouble(-1.25e-300), "-1.25E-300");
  EXPECT_EQ(JavaDouble(-HUGE_VAL), "-Infinity");
}

}  // namespace
}  // namespace cairn::jobs::vectors_test
