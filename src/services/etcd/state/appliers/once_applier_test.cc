#include "src/services/etcd/state/appliers/once_applier.h"

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <string>

#include "src/services/etcd/state/apply_harness.h"
#include "src/store/command/compaction.h"

namespace cairn::etcd::once_applier_test {
namespace {

using command::Kind;

template <class Request>
std::string Message(const std::string& text) {
  Request request;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request)) << text;
  return request.SerializeAsString();
}
std::string Put(const std::string& text) { return Message<etcdserverpb::PutRequest>(text); }
std::string Txn(const std::string& text) { return Message<etcdserverpb::TxnRequest>(text); }

// Id 0 is none.
std::string Once(char id, Kind kind, const std::string& message, Guard guard = {}) {
  const std::string bytes(id == 0 ? 0 : kRequestIdBytes, id);
  guard.request_id = bytes;
  guard.request_hash = HashOfRequest(kind, message);
  std::string command;
  EncodeCommand(guard, kind, message, &command);
  return command;
}

void Fill(ApplyHarness& h, char letter) {
  for (const char key : std::string("abcdefghijklmn")) {
    const std::string value(300, letter);
    const std::string put = Put("key: '" + std::string(1, key) + "' value: '" + value + "'");
    ASSERT_TRUE(h.ApplyBytes(Once(0, Kind::kPut, put)).ok());
  }
}

std::vector<std::string> Writes() {
  const auto erase = Message<etcdserverpb::DeleteRangeRequest>;
  return {
      Once(1, Kind::kPut, Put("key: 'a' value: '1'")),
      Once(1, Kind::kPut, Put("key: 'a' value: '1' prev_kv: true")),
      Once(1, Kind::kDeleteRange, erase("key: 'a' range_end: 'z'")),
      Once(1, Kind::kDeleteRange, erase("key: 'a' prev_kv: true")),
      Once(1, Kind::kDeleteRange, erase("key: 'b' range_end: 'k' prev_kv: true")),
      Once(1, Kind::kDeleteRange, erase("key: 'x' range_end: 'z' prev_kv: true")),
      Once(1, Kind::kLeaseGrant, Message<etcdserverpb::LeaseGrantRequest>("ID: 7 TTL: 9")),
      Once(1, Kind::kTxn, Txn(R"(compare {key: 'a' version: 0}
          success {request_put {key: 'x'}} failure {request_range {key: 'a'}})")),
      Once(1, Kind::kTxn, Txn(R"(
          success {request_range {key: 'a' range_end: 'z'}}
          success {request_delete_range {key: 'x'}}
          success {request_delete_range {key: 'b' range_end: 'e' prev_kv: true}}
          success {request_txn {compare {key: 'a' version: 9}
                                failure {request_put {key: 'f' prev_kv: true}}
                                failure {request_range {key: 'a' range_end: 'z' limit: 4}}}}
          success {request_delete_range {key: 'c' range_end: 'f' prev_kv: true}}
          success {request_range {key: 'g' revision: 8}}
          success {request_range {key: 'f'}})")),
  };
}

TEST(Once, ARepetitionGetsTheFirstAnswerAndChangesNothing) {
  for (const std::string& command : Writes()) {
    ApplyHarness first, other;
    Fill(first, 'x');
    Fill(other, 'x');
    const Result<std::string> answer = first.ApplyBytes(command);
    ASSERT_TRUE(answer.ok()) << answer.status();
    EXPECT_EQ(*other.ApplyBytes(command, /*reply_wanted=*/false), "");
    EXPECT_EQ(*first.store().Hash(), *other.store().Hash());
    Fill(other, 'y');
    other.harness().FlushAll();
    other.Restart();
    const uint64_t before = *other.store().Hash();
    const Result<std::string> again = other.ApplyBytes(command);
    ASSERT_TRUE(again.ok()) << again.status();
    EXPECT_EQ(*again, *answer);
    EXPECT_EQ(*other.store().Hash(), before);
  }
}

TEST(Once, AnIdBelongsToOneRequestOfOneUser) {
  ApplyHarness h;
  const std::string put = Put("key: 'a'");
  ASSERT_TRUE(h.ApplyBytes(Once(1, Kind::kPut, put, {.user = "u"})).ok());
  for (const std::string& other : {Once(1, Kind::kPut, put, {.user = "v"}),
                                   Once(1, Kind::kPut, Put("key: 'b'"), {.user = "u"}),
                                   Once(1, Kind::kDeleteRange, put, {.user = "u"})}) {
    EXPECT_EQ(h.ApplyBytes(other).status().code(), StatusCode::kInvalidArgument);
  }
  EXPECT_EQ(h.store().revision(), 2);
}

TEST(Once, ARefusedWriteIsJudgedAnewButAnAppliedOneIsNot) {
  ApplyHarness h;
  const std::string fenced =
      Once(1, Kind::kPut, Put("key: 'a'"), {.fence_key = "lock", .fence_revision = 5});
  EXPECT_EQ(h.ApplyBytes(fenced).status().reason(), Reason::kFenced);
  ASSERT_TRUE(h.ApplyBytes(Once(0, Kind::kPut, Put("key: 'lock'"))).ok());
  const std::string answer = *h.ApplyBytes(fenced);
  ASSERT_TRUE(h.ApplyBytes(Once(0, Kind::kDeleteRange, Put("key: 'lock'"))).ok());
  ASSERT_TRUE(h.ApplyBytes(alarm::RaiseCommand({alarm::Type::kNoSpace, kMember})).ok());
  EXPECT_EQ(*h.ApplyBytes(fenced), answer);
}

TEST(Once, OnlyALongAnswerNeedsTheHistoryAndThePresentRights) {
  ApplyHarness h;
  Fill(h, 'x');
  const auto as_user = [](char id, const std::string& put) {
    return Once(id, Kind::kPut, Put(put), {.user = "u"});
  };
  const std::string brief = as_user(1, "key: 'a'"), full = as_user(2, "key: 'b' prev_kv: true");
  ASSERT_TRUE(h.ApplyBytes(brief).ok() && h.ApplyBytes(full).ok());
  mvcc::WriteTxn* txn = &h.store().Begin(h.harness().next());
  ASSERT_TRUE(h.directory().AddUser(*txn, "root", "hash", false).ok() &&
              h.directory().GrantRole(*txn, "root", "root").ok() &&
              h.directory().Enable(*txn, std::string(auth::kSecretBytes, 's')).ok());
  txn->Commit();
  EXPECT_EQ(h.ApplyBytes(full).status().code(), StatusCode::kAlreadyExists);
  txn = &h.store().Begin(h.harness().next());
  h.directory().Disable(*txn);
  txn->Commit();
  EXPECT_TRUE(h.ApplyBytes(full).ok());
  ASSERT_TRUE(h.ApplyBytes(command::CompactionCommand(h.store().revision())).ok());
  EXPECT_EQ(h.ApplyBytes(full).status().code(), StatusCode::kAlreadyExists);
  EXPECT_TRUE(h.ApplyBytes(brief).ok());
}

TEST(Once, AnEntryEndsTheOldRecordsAndTheirNumbersSurviveARestart) {
  ApplyHarness h;
  const auto put = [&](char id) { return h.ApplyBytes(Once(id, Kind::kPut, Put("key: 'a'"))); };
  for (char id = 1; id <= 10; ++id) ASSERT_TRUE(put(id).ok());
  ASSERT_TRUE(h.ApplyBytes(ForgetRequestsCommand(8)).ok());
  ASSERT_TRUE(put(9).ok() && put(8).ok());
  EXPECT_EQ(h.store().revision(), 12);
  ASSERT_TRUE(h.ApplyBytes(ForgetRequestsCommand(11)).ok());
  h.harness().FlushAll();
  h.Restart();
  EXPECT_EQ(h.machine().requests().size(), 0u);
  EXPECT_EQ(h.machine().requests().last(), 11u);
}

TEST(Once, MalformedCommandsChangeNothing) {
  ApplyHarness h;
  const std::string whole = Once(1, Kind::kPut, "", {.user = "u"});
  for (size_t size = 1; size < whole.size(); ++size) {
    EXPECT_FALSE(h.ApplyBytes(whole.substr(0, size)).ok()) << size;
  }
  EXPECT_FALSE(h.ApplyBytes(Once(1, kOnce, Once(2, Kind::kPut, "").substr(1))).ok());
  EXPECT_EQ(h.machine().requests().size(), 0u);
}

}  // namespace
}  // namespace cairn::etcd::once_applier_test
