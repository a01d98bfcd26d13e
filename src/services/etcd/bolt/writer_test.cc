#include "src/services/etcd/bolt/writer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "src/services/etcd/bolt/file_harness.h"

namespace cairn::bolt::writer_test {
namespace {

std::string Write(const Buckets& buckets, size_t take_at) {
  const auto add_all = [&](Writer& writer, std::string* taken) {
    for (const auto& [name, pairs] : buckets) {
      writer.BeginBucket(name);
      for (const auto& [key, value] : pairs) {
        writer.Add(key, value);
        if (writer.pending_bytes() >= take_at) *taken += writer.TakePages();
      }
    }
  };
  std::string file;
  Writer plan;
  add_all(plan, &file);
  const Writer::Extent extent = plan.Finish();
  EXPECT_EQ(plan.pending_bytes(), 0u);
  file.clear();
  Writer writer(extent);
  add_all(writer, &file);
  EXPECT_EQ(writer.Finish(), extent);
  file += writer.TakePages();
  EXPECT_EQ(file.size(), extent.bytes());
  return file;
}

void Check(const Buckets& buckets) {
  const std::string file = Write(buckets, 1);
  EXPECT_EQ(CheckedFile(file).Read(), buckets);
}

Pairs Numbered(int count, size_t value_bytes) {
  Pairs pairs;
  for (int i = 0; i < count; ++i) {
    pairs["key-" + std::to_string(1'000'000 + i)] = std::string(value_bytes, static_cast<char>(i));
  }
  return pairs;
}

TEST(BoltWriterTest, EmptyAndSmallBuckets) {
  const Buckets buckets = {{"none", {}}, {"one", {{"k", "v"}}}, {"empty value", {{"k", ""}}}};
  Check(buckets);
  Check({});
}

TEST(BoltWriterTest, TreesOfSeveralLevels) {
  const Buckets buckets = {{"many", Numbered(100'000, 20)}, {"few", Numbered(150, 20)}};
  const std::string file = Write(buckets, 256 << 10);
  CheckedFile reader(file);
  EXPECT_EQ(reader.Read(), buckets);
  EXPECT_EQ(reader.depth(), 3);
  // 47 bytes an element.
  EXPECT_LT(file.size(), 100'150 * 47 * 105 / 100) << "pages are filled";
}

// With keys this long, a page takes 2, 3 or 4 elements. So small trees have many levels.
TEST(BoltWriterTest, TreesOfEverySize) {
  for (const size_t key_bytes : {5000, 2000, 1300, 1000}) {
    Pairs pairs;
    for (int count = 1; count <= 270 && !HasFailure(); ++count) {
      SCOPED_TRACE(std::to_string(count) + " keys of " + std::to_string(key_bytes) + " bytes");
      pairs[std::to_string(1000 + count).append(key_bytes - 4, 'k')] = "";
      Check({{"b", pairs}});
    }
  }
}

// etcd's revisions have 17 bytes, so a branch takes 123 leaves. Each leaf here has two values.
TEST(BoltWriterTest, TreesAroundAFullBranchOfRevisions) {
  Pairs pairs;
  for (int count = 1; count <= 4 * 125; ++count) {
    SCOPED_TRACE(std::to_string(count) + " keys");
    pairs[std::to_string(1000 + count).append(13, 'k')].resize(2000);
    if ((count + 4) % (2 * 123) <= 8) Check({{"key", pairs}, {"later", {{"k", "v"}}}});
  }
}

TEST(BoltWriterTest, EveryNumberOfBuckets) {
  Buckets buckets;
  for (int count = 1; count <= 40 && !HasFailure(); ++count) {
    buckets[std::to_string(1000 + count).append(1200, 'b')] = {};
    Check(buckets);
  }
}

TEST(BoltWriterTest, ValuesOfAllSizes) {
  Pairs pairs = Numbered(50, 1500);
  pairs.merge(Numbered(200, 5000));
  pairs["large"] = std::string(3 << 20, 'x');
  // Sizes around the end of a page.
  for (size_t bytes = 4000; bytes < 4100; ++bytes) pairs["m" + std::to_string(bytes)].resize(bytes);
  const Buckets buckets = {{"mixed", pairs}};
  Check(buckets);
}

TEST(BoltWriterTest, ThePlanNeedsOnlySizes) {
  Writer with_values, with_sizes;
  const std::string any(10'000, '\0');
  for (Writer* writer : {&with_values, &with_sizes}) writer->BeginBucket("b");
  for (const auto& [key, value] : Numbered(1000, 700)) {
    with_values.Add(key, value);
    with_sizes.Add(key, std::string_view(any).substr(0, value.size()));
  }
  EXPECT_EQ(with_values.Finish(), with_sizes.Finish());
}

}  // namespace
}  // namespace cairn::bolt::writer_test
