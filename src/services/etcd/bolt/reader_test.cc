// Reads what Writer wrote, and the same with any damage.
#include "src/services/etcd/bolt/reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <string>
#include <utility>
#include <vector>

#include "src/base/random.h"
#include "src/services/etcd/bolt/buckets_harness.h"

namespace cairn::bolt::reader_test {
namespace {

using ::testing::HasSubstr;

// A file in memory.
class Bytes final : public env::File {
 public:
  explicit Bytes(std::string bytes) : bytes_(std::move(bytes)) {}
  Result<size_t> ReadAt(uint64_t offset, std::span<char> into) override {
    if (offset >= bytes_.size()) return size_t{0};
    return bytes_.copy(into.data(), into.size(), offset);
  }
  Status WriteAt(uint64_t, std::span<const std::string_view>) override { return OkStatus(); }
  Status Sync() override { return OkStatus(); }
  Status Allocate(uint64_t) override { return OkStatus(); }
  Status Truncate(uint64_t) override { return OkStatus(); }
  Result<uint64_t> Size() override { return uint64_t{bytes_.size()}; }

 private:
  const std::string bytes_;
};

std::string Number(int n) {
  const std::string digits = std::to_string(n);
  return std::string(6 - digits.size(), '0') + digits;
}

// Has branches above leaves, empty buckets, and values that are larger than a page.
Buckets Example(int keys) {
  Buckets buckets;
  for (int i = 0; i < keys; ++i) {
    buckets["key"]["k" + Number(i)] = std::string(i % 50 == 7 ? 9000 : i % 40, 'v');
  }
  buckets["empty"];
  buckets["meta"] = {{"a", "1"}, {"b", ""}};
  return buckets;
}

Result<Pairs> ReadBucket(const Reader& reader, std::string_view name) {
  Pairs records;
  std::string last;
  const Result<bool> found = reader.Visit(name, [&](std::string_view key, std::string_view value) {
    EXPECT_LT(std::exchange(last, key), key);
    records.emplace(key, value);
    return OkStatus();
  });
  if (!found.ok()) return found.status();
  if (!*found) return Status(StatusCode::kNotFound, "");
  return records;
}

// The first error, or Ok.
Status ReadEverything(const std::string& bytes) {
  Bytes file(bytes);
  const auto reader = Reader::Open(file, bytes.size());
  if (!reader.ok()) return reader.status();
  for (const char* name : {"key", "empty", "meta"}) {
    if (const auto read = ReadBucket(*reader, name); !read.ok()) return read.status();
  }
  return OkStatus();
}

TEST(BoltReaderTest, ReadsAllBuckets) {
  for (const int keys : {0, 1, 3, 100, 20'000}) {
    const Buckets buckets = Example(keys);
    Bytes file(WriteBuckets(buckets));
    const auto reader = Reader::Open(file, *file.Size());
    ASSERT_TRUE(reader.ok()) << reader.status();
    for (const auto& [name, records] : buckets) EXPECT_EQ(*ReadBucket(*reader, name), records);
    EXPECT_EQ(ReadBucket(*reader, "lease").status().code(), StatusCode::kNotFound);
  }
}

TEST(BoltReaderTest, AVisitorMayStop) {
  Bytes file(WriteBuckets(Example(100)));
  const auto reader = Reader::Open(file, *file.Size());
  int seen = 0;
  const auto stopped = reader->Visit("key", [&](std::string_view, std::string_view) {
    return ++seen == 42 ? Status(StatusCode::kAborted, "enough") : OkStatus();
  });
  EXPECT_EQ(stopped.status().code(), StatusCode::kAborted);
  EXPECT_EQ(seen, 42);
}

// Small buckets that bbolt writes are within the page of their parent.
TEST(BoltReaderTest, ReadsInlineBuckets) {
  std::string bucket(sizeof(Bucket), '\0');
  const auto append = [&](const auto& value) {
    bucket.append(reinterpret_cast<const char*>(&value), sizeof value);
  };
  append(PageHeader{0, kLeafPage, 1, 0});
  append(LeafElement{0, sizeof(LeafElement), 1, 2});
  bucket += "k42";
  std::string bytes = WriteBuckets({{"key", {{"inline", bucket}}}});
  // Makes the record in `key` a bucket, and `key` the outermost bucket.
  LeafElement element;
  std::memcpy(&element, &bytes[3 * kPageBytes + sizeof(PageHeader)], sizeof element);
  element.flags = kBucketElement;
  std::memcpy(&bytes[3 * kPageBytes + sizeof(PageHeader)], &element, sizeof element);
  for (size_t page = 0; page < 2; ++page) {
    Meta meta;
    char* const at = &bytes[page * kPageBytes + sizeof(PageHeader)];
    std::memcpy(&meta, at, sizeof meta);
    meta.root.root = 3;
    meta.checksum = MetaChecksum(meta);
    std::memcpy(at, &meta, sizeof meta);
  }
  Bytes file(bytes);
  const auto reader = Reader::Open(file, bytes.size());
  ASSERT_TRUE(reader.ok()) << reader.status();
  const auto records = ReadBucket(*reader, "inline");
  ASSERT_TRUE(records.ok()) << records.status();
  EXPECT_EQ(*records, (Pairs{{"k", "42"}}));
}

TEST(BoltReaderTest, OneMetaPageIsEnough) {
  const std::string whole = WriteBuckets(Example(10));
  for (const size_t page : {0, 1}) {
    std::string bytes = whole;
    std::fill_n(bytes.begin() + static_cast<ptrdiff_t>(page * kPageBytes), kPageBytes, '\0');
    EXPECT_TRUE(ReadEverything(bytes).ok()) << page;
  }
  std::string bytes = whole;
  std::fill_n(bytes.begin(), 2 * kPageBytes, '\0');
  EXPECT_EQ(ReadEverything(bytes).code(), StatusCode::kInvalidArgument);
}

TEST(BoltReaderTest, OtherFilesAreNoDatabase) {
  for (const std::string& bytes :
       {std::string(), std::string("k"), std::string(1 << 20, '\0'), std::string(100'000, 'x')}) {
    EXPECT_EQ(ReadEverything(bytes).code(), StatusCode::kInvalidArgument);
  }
}

TEST(BoltReaderTest, ACutFileIsNoticedWhereverItEnds) {
  const std::string whole = WriteBuckets(Example(200));
  for (size_t bytes = 2 * kPageBytes; bytes < whole.size(); bytes += 512) {
    const Status read = ReadEverything(whole.substr(0, bytes));
    EXPECT_EQ(read.code(), StatusCode::kDataLoss) << bytes;
    EXPECT_THAT(read.message(), HasSubstr("its end is missing"));
  }
}

// Pages that lead back to themselves, in one step or several, or to the same page twice.
TEST(BoltReaderTest, CirclesEnd) {
  const std::string whole = WriteBuckets(Example(10'000));
  std::vector<PageId> pages, branches;
  for (PageId id = 3; id < whole.size() / kPageBytes;) {
    PageHeader header;
    std::memcpy(&header, &whole[id * kPageBytes], sizeof header);
    pages.push_back(id);
    if (header.flags == kBranchPage) branches.push_back(id);
    id += 1 + header.overflow;
  }
  ASSERT_GT(branches.size(), 2u);
  Random random(1);
  for (int i = 0; i < 20; ++i) {
    std::string bytes = whole;
    for (const PageId branch : branches) {
      PageHeader header;
      std::memcpy(&header, &bytes[branch * kPageBytes], sizeof header);
      const size_t element = random.Below(header.count);
      const PageId to =
          (i % 2 == 0 ? branches
                      : pages)[random.Below(i % 2 == 0 ? branches.size() : pages.size())];
      std::memcpy(&bytes[branch * kPageBytes + sizeof header + element * sizeof(BranchElement) +
                         offsetof(BranchElement, page)],
                  &to, sizeof to);
    }
    EXPECT_NE(ReadEverything(bytes).code(), StatusCode::kInvalidArgument);
  }
}

// A visit would read each page with all that follow it.
TEST(BoltReaderTest, PagesMustNotOverlap) {
  std::string bytes = WriteBuckets(Example(100));
  const PageId end = bytes.size() / kPageBytes;
  for (PageId id = 3; id < end;) {
    auto header = At<PageHeader>(bytes, id * kPageBytes);
    const PageId next = id + 1 + header.overflow;
    header.overflow = static_cast<uint32_t>(end - id - 1);
    std::memcpy(&bytes[id * kPageBytes], &header, sizeof header);
    id = next;
  }
  EXPECT_EQ(ReadEverything(bytes).code(), StatusCode::kDataLoss);
}

// Whatever is flipped, a visit ends, and reads nothing beyond its pages (for the sanitizers).
TEST(BoltReaderTest, FlippedBitsAreSurvived) {
  const std::string whole = WriteBuckets(Example(100));
  Random random(2);
  size_t noticed = 0;
  for (int i = 0; i < 1500; ++i) {
    std::string bytes = whole;
    for (uint64_t flips = 1 + random.Below(3); flips > 0; --flips) {
      // Headers and elements are at the beginning of pages.
      const size_t page = random.Below(bytes.size() / kPageBytes) * kPageBytes;
      const size_t at = page + random.Below(random.Chance(0.8) ? 128 : kPageBytes);
      bytes[at] = static_cast<char>(bytes[at] ^ (1 << random.Below(8)));
    }
    noticed += ReadEverything(bytes).ok() ? 0 : 1;
  }
  EXPECT_GT(noticed, 100u);
}

TEST(BoltReaderFromTest, AVisitBeginsAtAnyKey) {
  const Buckets buckets = Example(300);
  const Pairs& all = buckets.at("key");
  Bytes file(WriteBuckets(buckets));
  const Reader reader = *Reader::Open(file, *file.Size());
  for (int i = 0; i <= 600; ++i) {
    const std::string from = "k" + Number(i / 2) + (i % 2 == 0 ? "" : " and a half");
    Pairs found;
    const auto collect = [&](std::string_view key, std::string_view value) {
      found.emplace(key, value);
      return OkStatus();
    };
    ASSERT_TRUE(reader.Visit("key", collect, from).ok());
    ASSERT_EQ(found, Pairs(all.lower_bound(from), all.end())) << from;
  }
}

}  // namespace
}  // namespace cairn::bolt::reader_test
