#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/objects/catalog/catalog_harness.h"
#include "src/objects/catalog/limits.h"

namespace cairn::objects::machine_test {
namespace {

using catalogpb::ACCESS_DENIED, catalogpb::ALREADY_EXISTS, catalogpb::BUCKET_NOT_EMPTY,
    catalogpb::CHANGED, catalogpb::INVALID_RANGE, catalogpb::INVALID_WRITE_OFFSET,
    catalogpb::MALFORMED, catalogpb::NO_SPACE, catalogpb::NO_SUCH_ACCESS_KEY,
    catalogpb::NO_SUCH_BUCKET, catalogpb::NO_SUCH_OBJECT, catalogpb::NO_SUCH_PART,
    catalogpb::NO_SUCH_UPLOAD, catalogpb::OK, catalogpb::PRECONDITION_FAILED,
    catalogpb::QUOTA_EXCEEDED, catalogpb::SESSION_ENDED;
using catalogpb::Outcome;
using catalogpb::Read;
using catalogpb::Write;
using ::testing::ElementsAre;

class Catalog : public ::testing::Test, public CatalogHarness {
 protected:
  void TearDown() override { CheckAccounting(); }

  template <class Request>
  static Request As(const std::string& access_key, Request request) {
    request.mutable_caller()->set_access_key(access_key);
    return request;
  }
  // What a check says beforehand must be what the write then does.
  Outcome Checked(const Write& write, uint64_t size = 0) {
    Read read;
    *read.mutable_check()->mutable_write() = write;
    read.mutable_check()->set_size(size);
    const Outcome foreseen = Ask(read).outcome();
    EXPECT_EQ(Try(write), foreseen);
    return foreseen;
  }
  Write Append(const std::string& key, uint64_t at, catalogpb::Body body) {
    Write write = PutBody(key, std::move(body));
    write.mutable_put()->set_append_at(at);
    return write;
  }
  Write Copy(const Read& from, const std::string& to) {
    const catalogpb::ReadReply source = Ask(from);
    Write write = Put(to, source.data());
    *write.mutable_put()->mutable_body()->add_shared() = source.range();
    return write;
  }
  static Read GetRange(const std::string& key, std::optional<uint64_t> first,
                       std::optional<uint64_t> last) {
    Read read = Get(key);
    if (first) read.mutable_get()->set_first(*first);
    if (last) read.mutable_get()->set_last(*last);
    return read;
  }
  static Write Abort(const std::string& key, uint64_t upload) {
    auto write = For<Write>(key);
    write.set_abort_upload(upload);
    return write;
  }
  static Write DeleteBucket() {
    auto write = For<Write>("");
    write.set_delete_bucket(true);
    return write;
  }
  void SetQuota(uint64_t bytes) {
    auto write = For<Write>("");
    write.set_set_quota(bytes);
    EXPECT_EQ(Try(write), ACCESS_DENIED);
    write.mutable_caller()->set_is_operator(true);
    EXPECT_EQ(Try(write), OK);
  }
  int64_t RecordsOfBuckets() { return stores().Range({.keys = {"O", "R"}}).count; }
};

TEST_F(Catalog, AnObjectSurvivesARestartWithAllThatWasPut) {
  Write write = Put("k", "hello");
  write.mutable_put()->mutable_checksum()->set_value("sum");
  write.mutable_put()->add_headers()->set_name("content-type");
  const catalogpb::Object put = Do(write).object();
  Restart();
  const catalogpb::ReadReply got = Ask(Get("k"));
  EXPECT_EQ(got.object().SerializeAsString(), put.SerializeAsString());
  EXPECT_EQ(got.object().modified(), now);
  EXPECT_EQ(got.object().checksum().value(), "sum");
  EXPECT_EQ(got.headers(0).name(), "content-type");
  EXPECT_EQ(got.data(), "hello");
  EXPECT_EQ(got.account(), "a");
  EXPECT_GT(Do(write).object().id(), put.id());
  EXPECT_EQ(Ask(Get("other")).outcome(), NO_SUCH_OBJECT);
}

TEST_F(Catalog, ConditionsFollowTheTableOfS3) {
  const auto outcomes = [&](const char* present) {
    std::vector<Outcome> row;
    for (int column = 0; column < 4; ++column) {
      Do(present != nullptr ? Put("k", present) : Delete("k"));
      Write write = Put("k", "new");
      catalogpb::Conditions& conditions = *write.mutable_put()->mutable_conditions();
      *(column < 2 ? conditions.add_if_none_match() : conditions.add_if_match()) =
          column % 2 == 0 ? "*" : "E";
      row.push_back(Checked(write));
      EXPECT_EQ(Ask(Get("k")).data() == "new", row.back() == OK);
    }
    return row;
  };
  EXPECT_THAT(outcomes(nullptr), ElementsAre(OK, OK, NO_SUCH_OBJECT, NO_SUCH_OBJECT));
  EXPECT_THAT(outcomes("E"), ElementsAre(PRECONDITION_FAILED, PRECONDITION_FAILED, OK, OK));
  EXPECT_THAT(outcomes("F"), ElementsAre(PRECONDITION_FAILED, OK, OK, PRECONDITION_FAILED));
}

TEST_F(Catalog, EachWriteOfABatchSeesThoseBeforeIt) {
  Write first = Put("k", "first"), second = Put("k", "second");
  first.mutable_put()->mutable_conditions()->add_if_none_match("*");
  second.mutable_put()->mutable_conditions()->add_if_none_match("*");
  const catalogpb::BatchReply batch = DoAll({first, second, Write(), DeleteBucket(), Delete("k"),
                                             DeleteBucket(), second, CreateBucket("b"), second});
  std::vector<Outcome> outcomes;
  for (const catalogpb::WriteReply& reply : batch.replies()) outcomes.push_back(reply.outcome());
  EXPECT_THAT(outcomes, ElementsAre(OK, PRECONDITION_FAILED, MALFORMED, BUCKET_NOT_EMPTY, OK, OK,
                                    NO_SUCH_BUCKET, OK, OK));
  EXPECT_EQ(Bucket().objects(), 1u);
  EXPECT_EQ(Bucket().bytes(), 6u);
}

TEST_F(Catalog, EachTargetOfADeleteHasItsOwnOutcome) {
  for (const char* key : {"etag", "size", "time", "fits"}) Do(PutBody(key, Slices(1, 5)));
  auto write = For<Write>("");
  const auto add = [&](const char* key) -> catalogpb::Conditions& {
    catalogpb::Delete::Target* target = write.mutable_delete_objects()->add_targets();
    target->set_key(key);
    return *target->mutable_conditions();
  };
  add("etag").add_if_match("other");
  add("size").set_if_size(0);
  add("time").set_if_modified_second(now / 1000 + 1);
  add("none").add_if_match("other");
  catalogpb::Conditions& fits = add("fits");
  fits.set_if_size(5);
  fits.set_if_modified_second(now / 1000);
  add("fits");
  EXPECT_THAT(Do(write).deleted(), ElementsAre(PRECONDITION_FAILED, PRECONDITION_FAILED,
                                               PRECONDITION_FAILED, OK, OK, OK));
  EXPECT_EQ(Bucket().objects(), 3u);
  EXPECT_EQ(Purge(), 15u);
}

TEST_F(Catalog, AccountsKeepTheirBucketsToThemselves) {
  Do(AddKey("bob", "other"));
  Do(AddKey("anna", "a"));
  EXPECT_EQ(Checked(As("anna", CreateBucket("b"))), OK);
  EXPECT_EQ(Checked(As("anna", Put("k"))), OK);
  EXPECT_EQ(Checked(As("bob", CreateBucket("b"))), ALREADY_EXISTS);
  EXPECT_EQ(Checked(As("bob", Put("k"))), ACCESS_DENIED);
  EXPECT_EQ(Checked(As("bob", Delete("k"))), ACCESS_DENIED);
  EXPECT_EQ(Ask(As("bob", Get("k"))).outcome(), ACCESS_DENIED);
  EXPECT_EQ(Checked(As("", Put("k"))), NO_SUCH_ACCESS_KEY);
  Write write = Put("k");
  write.mutable_caller()->set_expected_owner("other");
  EXPECT_EQ(Checked(write), ACCESS_DENIED);

  EXPECT_EQ(Try(As("bob", CreateBucket("bobs"))), OK);
  auto list = For<Read>("");
  list.set_list_buckets(true);
  ASSERT_EQ(Ask(list).buckets_size(), 1);
  EXPECT_EQ(Ask(list).buckets(0).name(), "b");
  list.mutable_caller()->set_is_operator(true);
  EXPECT_EQ(Ask(list).buckets_size(), 2);
}

TEST_F(Catalog, TheNumberOfBucketsHasALimit) {
  std::vector<Write> writes;
  for (uint32_t buckets = 2; buckets <= kMaxBuckets; ++buckets) {
    writes.push_back(CreateBucket(std::to_string(buckets)));
    if (buckets % 1000 == 0) DoAll(std::exchange(writes, {}));
  }
  EXPECT_EQ(Try(CreateBucket("more")), catalogpb::TOO_MANY_BUCKETS);
  EXPECT_EQ(Try(CreateBucket("b")), OK);
  EXPECT_EQ(Try(DeleteBucket()), OK);
  EXPECT_EQ(Try(CreateBucket("more")), OK);
}

TEST_F(Catalog, AKeyMayBeLimitedToReadingOrToAPrefix) {
  Write add = AddKey("reader", "a");
  add.mutable_add_access_key()->set_read_only(true);
  Do(add);
  add = AddKey("logs", "a");
  catalogpb::Grant& grant = *add.mutable_add_access_key()->add_grants();
  grant.set_bucket("b");
  grant.set_prefix("logs/");
  DoAll({add, Put("k"), CreateBucket("second")});

  EXPECT_EQ(Ask(As("reader", Get("k"))).outcome(), OK);
  for (const Write& write : {Put("k"), Delete("k"), CreateUpload("k"), CreateBucket("new")}) {
    EXPECT_EQ(Checked(As("reader", write)), ACCESS_DENIED);
  }
  EXPECT_EQ(Checked(As("logs", Put("logs/1"))), OK);
  EXPECT_EQ(Checked(As("logs", CreateBucket("b"))), OK);
  for (const Write& write : {Put("logs"), CreateUpload("k"), CreateBucket("new"), DeleteBucket()}) {
    EXPECT_EQ(Try(As("logs", write)), ACCESS_DENIED);
  }
  EXPECT_THAT(Do(As("logs", Delete("k"))).deleted(), ElementsAre(ACCESS_DENIED));
  EXPECT_EQ(Ask(As("logs", Get("k"))).outcome(), ACCESS_DENIED);
  Read list = As("logs", For<Read>("logs/"));
  list.mutable_list_objects()->set_prefix("log");
  EXPECT_EQ(Ask(list).outcome(), ACCESS_DENIED);
  list.mutable_list_objects()->set_prefix("logs/");
  EXPECT_EQ(Ask(list).outcome(), OK);
  list.set_list_buckets(true);
  EXPECT_EQ(Ask(list).buckets_size(), 1);
}

TEST_F(Catalog, ARemovedKeyFailsEvenIfItsIdComesAgain) {
  auto read = For<Read>("");
  read.set_get_access_key(true);
  const catalogpb::AccessKey key = Ask(read).access_keys(0);
  EXPECT_EQ(key.secret(), "secret of alice");
  Write put = Put("k");
  put.mutable_caller()->set_key_serial(key.serial());
  EXPECT_EQ(Try(put), OK);

  Write add = AddKey("twin", "a");
  add.mutable_add_access_key()->set_name(key.name());
  EXPECT_EQ(Try(add), ALREADY_EXISTS);
  auto remove = For<Write>("");
  remove.set_remove_access_key(key.name());
  EXPECT_EQ(Try(remove), ACCESS_DENIED);
  remove.mutable_caller()->set_is_operator(true);
  EXPECT_EQ(DoAll({remove, put}).replies(1).outcome(), NO_SUCH_ACCESS_KEY);
  EXPECT_EQ(Try(remove), NO_SUCH_ACCESS_KEY);
  EXPECT_EQ(Try(AddKey("alice", "a")), OK);
  EXPECT_EQ(Try(put), NO_SUCH_ACCESS_KEY);

  read.set_list_access_keys(true);
  EXPECT_EQ(Ask(read).outcome(), ACCESS_DENIED);
  read.mutable_caller()->set_is_operator(true);
  ASSERT_EQ(Ask(read).access_keys_size(), 1);
  EXPECT_EQ(Ask(read).access_keys(0).secret(), "");
}

TEST_F(Catalog, TheQuotaCountsPartsAndLetsABucketShrink) {
  SetQuota(100);
  EXPECT_EQ(Checked(PutBody("k", Slices(1, 60)), 60), OK);
  const uint64_t upload = Do(CreateUpload("u")).upload();
  EXPECT_EQ(Checked(PutPart("u", upload, 1, Slices(1, 41)), 41), QUOTA_EXCEEDED);
  EXPECT_EQ(Checked(PutPart("u", upload, 1, Slices(1, 40)), 40), OK);
  EXPECT_EQ(Checked(Append("k", 60, Slices(1, 1)), 1), QUOTA_EXCEEDED);
  SetQuota(10);
  EXPECT_EQ(Checked(PutBody("k", Slices(1, 50)), 50), OK);
  EXPECT_EQ(Try(Complete("u", upload)), OK);
  EXPECT_EQ(Bucket().bytes(), 90u);
  EXPECT_EQ(Bucket().upload_bytes(), 0u);
}

TEST_F(Catalog, AppendsExtendAnObjectOnlyAtItsEnd) {
  Write create = Put("k", "abc");
  create.mutable_put()->set_append_at(0);
  create.mutable_put()->add_headers()->set_name("kept");
  EXPECT_EQ(Checked(Append("k", 1, Slices(1, 1))), INVALID_WRITE_OFFSET);
  const uint64_t id = Do(create).object().id();
  EXPECT_EQ(Checked(create), INVALID_WRITE_OFFSET);
  Bytes bytes;
  std::vector<Write> appends;
  for (uint64_t i = 0; i < 600; ++i) {
    appends.push_back(Append("k", 3 + 2 * i, Slices(1, 2)));
    appends.back().mutable_put()->set_etag(std::to_string(i));
    appends.back().mutable_put()->mutable_conditions()->set_if_id(id);
    AddBytes(appends.back().put().body().slices(), &bytes);
  }
  DoAll(appends);
  EXPECT_EQ(Do(Append("k", 1203, {})).object().etag(), "599");
  const catalogpb::ReadReply got = Ask(Get("k"));
  EXPECT_EQ(got.object().appends(), 600u);
  EXPECT_EQ(got.headers_size(), 1);
  EXPECT_EQ(got.data(), "abc");
  EXPECT_EQ(BytesOf(Get("k")), bytes);
  EXPECT_EQ(Bucket().bytes(), 1203u);
  EXPECT_EQ(Purge(), 1200u);

  Do(Put("k", "xyz"));
  EXPECT_EQ(Checked(appends[0]), CHANGED);
}

TEST_F(Catalog, RangesAreCutFromDataAndSlices) {
  catalogpb::Body body = Slices(2, 3);
  body.set_data("abcd");
  Do(PutBody("k", body));
  EXPECT_EQ(Ask(GetRange("k", 1, 2)).data(), "bc");
  EXPECT_FALSE(Ask(GetRange("k", 1, 3)).has_range());
  EXPECT_EQ(Ask(GetRange("k", 3, 7)).data(), "d");
  EXPECT_THAT(BytesOf(GetRange("k", 3, 7)), ElementsAre(0, 1, 2, 4));
  EXPECT_THAT(BytesOf(GetRange("k", 8, UINT64_MAX)), ElementsAre(5, 6));
  EXPECT_THAT(BytesOf(GetRange("k", {}, 1)), ElementsAre(6));
  EXPECT_EQ(Ask(GetRange("k", {}, 11)).length(), 10u);
  for (const Read& read : {GetRange("k", 10, {}), GetRange("k", {}, 0), GetRange("k", 5, 4)}) {
    EXPECT_EQ(Ask(read).outcome(), INVALID_RANGE);
    EXPECT_EQ(Ask(read).object().size(), 10u);
  }
}

TEST_F(Catalog, ACopyOutlivesItsSourceUnlessThatWasPurgedFirst) {
  Do(PutBody("source", Slices(6, 10)));
  const Bytes bytes = BytesOf(GetRange("source", 5, 44));
  const Write copy = Copy(GetRange("source", 5, 44), "copy");
  Do(Delete("source"));
  EXPECT_EQ(Try(copy), OK);
  EXPECT_EQ(Purge(), 40u);
  EXPECT_EQ(BytesOf(Get("copy")), bytes);

  Write late = copy;
  *late.mutable_put()->mutable_body()->mutable_slices() = Slices(1, 7).slices();
  EXPECT_EQ(Try(late), CHANGED);
  EXPECT_EQ(Purge(), 40u);
  EXPECT_EQ(Try(Copy(Get("copy"), "copy")), OK);
  EXPECT_EQ(Purge(), 40u);
  EXPECT_EQ(BytesOf(Get("copy")), bytes);
}

TEST_F(Catalog, AWriterWhoseSessionHasEndedNamesNothing) {
  Do(Put("k", "old"));
  Expire(session);
  EXPECT_EQ(Try(PutBody("k", Slices(1, 5))), SESSION_ENDED);
  EXPECT_EQ(Try(Append("k", 3, Slices(1, 5))), SESSION_ENDED);
  EXPECT_EQ(Ask(Get("k")).object().size(), 3u);
  EXPECT_EQ(Purge(), 0u);
}

TEST_F(Catalog, CompleteTakesTheChosenPartsAndDropsTheRest) {
  Do(PutBody("k", Slices(1, 99)));
  const uint64_t upload = Do(CreateUpload("k")).upload();
  EXPECT_EQ(Checked(PutPart("other", upload, 1, Slices(1, 1))), NO_SUCH_UPLOAD);
  DoAll({PutPart("k", upload, 9, {}), PutPart("k", upload, 7, Slices(2, 4)),
         PutPart("k", upload, 5, Slices(1, 50)), PutPart("k", upload, 2, Slices(1, 30))});
  const Write stale = Complete("k", upload);
  Do(PutPart("k", upload, 2, Slices(1, 3)));
  EXPECT_EQ(Try(stale), CHANGED);
  EXPECT_EQ(Bucket().upload_bytes(), 61u);

  Write complete = Complete("k", upload, /*without=*/5);
  Write conditional = complete;
  conditional.mutable_complete()->mutable_conditions()->add_if_none_match("*");
  EXPECT_EQ(Try(conditional), PRECONDITION_FAILED);
  const catalogpb::Object object = Do(complete).object();
  EXPECT_EQ(object.parts(), 3u);
  Sweep();
  EXPECT_EQ(Purge(), 11u);
  EXPECT_EQ(Bucket().bytes() + Bucket().upload_bytes(), 11u);
  Read get = Get("k");
  get.mutable_get()->set_part(2);
  EXPECT_EQ(Ask(get).offset(), 3u);
  EXPECT_EQ(BytesOf(get).size(), 8u);
  get.mutable_get()->set_part(4);
  EXPECT_EQ(Ask(get).outcome(), NO_SUCH_PART);

  Do(Delete("k"));
  EXPECT_EQ(Do(complete).object().id(), object.id());
  EXPECT_EQ(Ask(Get("k")).outcome(), NO_SUCH_OBJECT);
  EXPECT_EQ(Parts("k", upload).completion().digest(), "digest");
  conditional.mutable_complete()->set_digest("another list");
  EXPECT_EQ(Try(conditional), NO_SUCH_UPLOAD);
  now += 24 * 3600 * 1000 - 1;
  EXPECT_EQ(Sweep(), 0);
  ++now;
  Sweep();
  EXPECT_EQ(Try(complete), NO_SUCH_UPLOAD);
  EXPECT_EQ(RecordsOfBuckets(), 0);
}

TEST_F(Catalog, PartsAreDroppedInShortEntriesAfterAnAbortOrWithTheirBucket) {
  const uint64_t aborted = Do(CreateUpload("k")).upload();
  std::vector<Write> writes;
  for (uint32_t i = 1; i <= 600; ++i) writes.push_back(PutPart("k", aborted, i, Slices(1, 1)));
  writes.insert(writes.end(), 300, CreateUpload("open"));
  const uint64_t open = DoAll(writes).replies(899).upload();
  Do(PutPart("open", open, 1, Slices(1, 5)));

  EXPECT_EQ(Try(Abort("k", aborted)), OK);
  EXPECT_EQ(Try(Abort("k", aborted)), NO_SUCH_UPLOAD);
  EXPECT_EQ(Bucket().upload_bytes(), 5u);
  Restart();
  EXPECT_EQ(Sweep(), 3);
  EXPECT_EQ(Purge(), 5u);
  DoAll({DeleteBucket(), CreateBucket("b")});
  EXPECT_EQ(Parts("open", open).outcome(), NO_SUCH_UPLOAD);
  EXPECT_EQ(Sweep(), 2);
  EXPECT_EQ(Purge(), 0u);
  EXPECT_EQ(RecordsOfBuckets(), 0);
}

TEST_F(Catalog, WithoutSpaceOnlyAddingIsRefused) {
  Do(PutBody("k", Slices(1, 5)));
  const uint64_t upload = Do(CreateUpload("u")).upload();
  Do(PutPart("u", upload, 1, Slices(1, 5)));
  ASSERT_TRUE(Apply(alarm::RaiseCommand({alarm::Type::kNoSpace, NodeId(1)})).ok());
  for (const Write& write : {Put("k"), CreateUpload("u"), CreateBucket("new"),
                             PutPart("u", upload, 2, {}), Complete("u", upload)}) {
    EXPECT_EQ(Try(write), NO_SPACE);
  }
  for (const Write& write : {Delete("k"), Abort("u", upload), DeleteBucket(), AddKey("new", "a")}) {
    EXPECT_EQ(Try(write), OK);
  }
  Sweep();
  EXPECT_EQ(Purge(), 0u);
  ASSERT_TRUE(Apply(alarm::RaiseCommand({alarm::Type::kCorrupt, NodeId(1)})).ok());
  EXPECT_FALSE(Apply(EncodeBatch({})).ok());
}

TEST_F(Catalog, UnderTheAlarmCorruptABackupAndARecoveryStillKeepBytes) {
  ASSERT_TRUE(Apply(alarm::RaiseCommand({alarm::Type::kCorrupt, NodeId(1)})).ok());
  pb::LedgerCommand hold, resume;
  hold.mutable_hold()->set_id(1);
  hold.mutable_hold()->set_until_ms(now);
  resume.mutable_resume();
  EXPECT_TRUE(Apply(EncodeCommand(hold)).ok());
  EXPECT_TRUE(Apply(EncodeCommand(resume)).ok());

  hold.mutable_hold()->set_until_ms(0);
  resume.mutable_resume()->set_cluster(kCluster.value);
  EXPECT_FALSE(Apply(EncodeCommand(hold)).ok());
  EXPECT_FALSE(Apply(EncodeCommand(resume)).ok());
  EXPECT_EQ(state().holds_size(), 1);
  EXPECT_TRUE(IsFrozen(state(), kCluster));
}

TEST_F(Catalog, MalformedCommandsChangeNothing) {
  Do(PutBody("k", Slices(1, 5)));
  const uint64_t upload = Do(CreateUpload("u")).upload();
  Do(PutPart("u", upload, 1, Slices(1, 5)));
  std::vector<Write> writes = {Put(""),
                               Put(std::string(kMaxKeyBytes + 1, 'k')),
                               PutBody("k", Slices(1, 0)),
                               PutBody("k", Slices(kMaxBatchWeight, 1)),
                               PutPart("u", upload, 0, {}),
                               PutPart("u", upload, kMaxParts + 1, {})};
  writes.emplace_back(Put("k")).mutable_put()->mutable_body()->set_data(std::string(1025, 'x'));
  writes.emplace_back(Put("k", "data")).mutable_put()->set_append_at(5);
  writes.emplace_back(Copy(Get("k"), "k")).mutable_put()->set_append_at(5);
  writes.emplace_back(Copy(Get("k"), "k"));
  writes.back().mutable_put()->mutable_body()->mutable_shared(0)->set_offset(UINT64_MAX);
  writes.emplace_back(Complete("u", upload)).mutable_complete()->add_sizes(1);
  const int64_t revision = store().revision();
  for (size_t i = 0; i < writes.size(); ++i) EXPECT_EQ(Try(writes[i]), MALFORMED) << i;

  catalogpb::Batch heavy;
  for (size_t i = 0; i <= kMaxBatchWeight; ++i) *heavy.add_writes() = Put("k");
  for (const std::string& command :
       {EncodeBatch(heavy), EncodeBatch({}) + "\xff", EncodeSweep(INT64_MIN)}) {
    EXPECT_EQ(Apply(command).status(), command::Malformed());
  }
  EXPECT_EQ(store().revision(), revision);
}

}  // namespace
}  // namespace cairn::objects::machine_test
