#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "src/base/random.h"
#include "src/objects/catalog/catalog_harness.h"

namespace cairn::objects::lists_test {
namespace {

using catalogpb::List;
using catalogpb::Read;
using catalogpb::Write;
// A key or a prefix, with the id of an upload or 0.
using Listed = std::pair<std::string, uint64_t>;

class Lists : public ::testing::Test, public CatalogHarness {
 protected:
  std::string Text(uint64_t least, uint64_t most) {
    constexpr std::string_view kLetters("\0/a\xff", 4);
    std::string text(random_.Between(least, most), ' ');
    for (char& c : text) c = kLetters[random_.Below(kLetters.size())];
    return text;
  }
  List AnyList() {
    List list;
    list.set_prefix(Text(0, 2));
    list.set_delimiter(Text(0, 2));
    if (random_.Chance(0.5)) list.set_after(Text(1, 4));
    list.set_limit(random_.Chance(0.5) ? 1000 : static_cast<uint32_t>(random_.Between(1, 30)));
    return list;
  }

  // The dumb twin: all pages at once.
  static std::vector<Listed> Expected(const std::set<Listed>& all, const List& list) {
    std::set<Listed> entries;
    for (const Listed& entry : all) {
      const std::string& key = entry.first;
      if (!key.starts_with(list.prefix()) || key <= list.after()) continue;
      const size_t at = key.find(list.delimiter(), list.prefix().size());
      if (list.delimiter().empty() || at == std::string::npos) {
        entries.insert(entry);
      } else if (const std::string group = key.substr(0, at + list.delimiter().size());
                 !list.after().starts_with(group)) {
        entries.emplace(group, 0);
      }
    }
    return {entries.begin(), entries.end()};
  }

  std::vector<Listed> AllPages(List list, bool uploads) {
    std::vector<Listed> entries;
    while (true) {
      auto read = For<Read>("");
      *(uploads ? read.mutable_list_uploads() : read.mutable_list_objects()) = list;
      const catalogpb::ReadReply reply = Ask(read);
      std::vector<Listed> page;
      for (const auto& listed : reply.objects()) page.emplace_back(listed.key(), 0);
      for (const auto& upload : reply.uploads()) page.emplace_back(upload.key(), upload.id());
      const auto keys = std::ssize(page);
      for (const std::string& prefix : reply.prefixes()) page.emplace_back(prefix, 0);
      std::inplace_merge(page.begin(), page.begin() + keys, page.end());
      EXPECT_TRUE(entries.empty() || !page.empty()) << "the last page was truncated";
      entries.insert(entries.end(), page.begin(), page.end());
      if (!reply.truncated()) return entries;
      EXPECT_EQ(page.size(), list.limit());
      if (entries.size() > 10'000) return entries;
      list.set_after(reply.next());
      list.set_after_upload(reply.next_id());
    }
  }

  static Read ListOf(const std::string& delimiter, uint32_t limit) {
    auto read = For<Read>("");
    read.mutable_list_objects()->set_delimiter(delimiter);
    read.mutable_list_objects()->set_limit(limit);
    return read;
  }
  // Each of `count` keys is the prefix and a number.
  template <class Make>
  void ForMany(const std::string& prefix, int count, Make make) {
    std::vector<Write> writes;
    writes.reserve(static_cast<size_t>(count));
    for (int i = 0; i < count; ++i) writes.push_back(make(prefix + std::to_string(i)));
    DoAll(writes);
  }
  void PutMany(const std::string& prefix, int count) {
    ForMany(prefix, count, [](const std::string& key) { return Put(key); });
  }
  int Steps(Listing& listing) {
    int steps = 1;
    while (listing.Step().value()) ++steps;
    return steps;
  }
  int Steps(const Read& read, catalogpb::ReadReply* reply) {
    return Steps(*BeginRead(store(), read, true, reply).value().listing);
  }

  Random random_{7};
};

TEST_F(Lists, ObjectsAndUploadsAreListedAsByTheTwin) {
  Write neighbour = Put("in another bucket");
  neighbour.set_bucket("second");
  DoAll({CreateBucket("second"), neighbour});
  std::set<Listed> objects, uploads;
  for (int round = 0; round < 4; ++round) {
    for (int i = 0; i < 250; ++i) {
      const std::string key = Text(1, 5);
      if (random_.Chance(0.3)) {
        Do(Delete(key));
        objects.erase({key, 0});
      } else if (random_.Chance(0.3)) {
        uploads.emplace(key, Do(CreateUpload(key)).upload());
      } else {
        Do(Put(key));
        objects.emplace(key, 0);
      }
    }
    if (round % 2 == 0) stores().FlushAll();
    for (int i = 0; i < 60; ++i) {
      const List list = AnyList();
      ASSERT_EQ(AllPages(list, false), Expected(objects, list)) << list.ShortDebugString();
      ASSERT_EQ(AllPages(list, true), Expected(uploads, list)) << list.ShortDebugString();
    }
  }
}

TEST_F(Lists, APageIsMadeInStepsAtOneRevision) {
  PutMany("k", 1001);
  EXPECT_FALSE(Ask(ListOf("", 0)).truncated());
  const Read read = ListOf("", 5000);
  catalogpb::ReadReply reply;
  const Unfinished rest = BeginRead(store(), read, true, &reply).value();
  while (reply.objects().empty()) ASSERT_TRUE(rest.listing->Step().value());
  EXPECT_LT(reply.objects_size(), 600);
  DoAll({Delete("k998"), Put("k997", "new"), Put("k9970")});
  stores().Compact(store().revision());
  stores().FlushAll();
  Steps(*rest.listing);
  ASSERT_EQ(reply.objects_size(), 1000);
  EXPECT_EQ(reply.objects(998).object().etag(), "");
  EXPECT_EQ(reply.next(), "k998");
  EXPECT_TRUE(reply.truncated());
}

TEST_F(Lists, FoldersAndDeletedKeysAreNotWalked) {
  PutMany("a/", 1000);
  PutMany("b/", 1000);
  Do(Put("c"));
  stores().FlushAll();
  catalogpb::ReadReply reply;
  EXPECT_EQ(Steps(ListOf("/", 1000), &reply), 1);
  EXPECT_EQ(reply.prefixes_size(), 2);

  ForMany("a/", 1000, Delete);
  ForMany("b/", 1000, Delete);
  stores().FlushAll();
  reply.Clear();
  EXPECT_LE(Steps(ListOf("", 1000), &reply), 3);
  EXPECT_EQ(reply.objects_size(), 1);
}

TEST_F(Lists, PartsArePagedByNumber) {
  const uint64_t upload = Do(CreateUpload("k")).upload();
  for (const uint32_t number : {256, 1, 10'000, 255}) Do(PutPart("k", upload, number, {}));
  auto read = For<Read>("k");
  read.mutable_list_parts()->set_upload(upload);
  read.mutable_list_parts()->set_limit(2);
  EXPECT_TRUE(Ask(read).truncated());
  read.mutable_list_parts()->set_after(255);
  const catalogpb::ReadReply reply = Ask(read);
  ASSERT_EQ(reply.parts_size(), 2);
  EXPECT_EQ(reply.parts(0).number(), 256u);
  EXPECT_FALSE(reply.truncated());
}

}  // namespace
}  // namespace cairn::objects::lists_test
