#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/sha.h>

#include <string>

#include "proto/etcd/rpc.pb.h"
#include "src/services/etcd/api/api_harness.h"
#include "src/services/etcd/bolt/file_harness.h"

namespace cairn::etcd::backup_service_test {
namespace {

using etcdserverpb::SnapshotResponse;
using ::testing::HasSubstr;

constexpr char kSnapshot[] = "/etcdserverpb.Maintenance/Snapshot";
constexpr size_t kChecksumBytes = 32;

class BackupServiceTest : public ::testing::Test {
 protected:
  void Put(int count, size_t value_bytes) {
    h_.Apply([&](mvcc::WriteTxn& txn) {
      for (int i = 0; i < count; ++i) {
        ASSERT_TRUE(txn.Put("k" + std::to_string(i), std::string(value_bytes, 'v'), 0).ok());
      }
    });
  }
  // The file that a client writes, after it has checked the order of the messages.
  static std::string FileOf(const ApiHarness::Stream& stream) {
    std::string file;
    uint64_t size = 0;
    for (const std::string& message : stream.messages) {
      SnapshotResponse response;
      EXPECT_TRUE(response.ParseFromString(message));
      if (file.empty()) size = response.remaining_bytes() + response.blob().size();
      file += response.blob();
      EXPECT_EQ(response.remaining_bytes(), file.size() > size ? 0 : size - file.size());
    }
    EXPECT_EQ(file.size(), size + kChecksumBytes);
    return file;
  }
  // Backups have their files in this folder, beside others.
  size_t Backups() {
    size_t count = 0;
    h_.OnServer([&] {
      const auto names = h_.files().List("/data");
      ASSERT_TRUE(names.ok());
      for (const std::string& name : *names) count += name.starts_with("backup") ? 1 : 0;
    });
    return count;
  }

  ApiHarness h_;
};

TEST_F(BackupServiceTest, AClientGetsTheDatabaseAndItsChecksum) {
  Put(3000, 1000);
  ApiHarness::Stream stream;
  h_.Open(kSnapshot, "", &stream, true);
  h_.world().RunFor(env::seconds(10));
  ASSERT_EQ(stream.done, OkStatus());
  const std::string file = FileOf(stream);
  ASSERT_GT(file.size(), 3'000'000u);
  const std::string_view database = std::string_view(file).substr(0, file.size() - kChecksumBytes);
  std::string checksum(kChecksumBytes, '\0');
  SHA256(reinterpret_cast<const unsigned char*>(database.data()), database.size(),
         reinterpret_cast<unsigned char*>(checksum.data()));
  EXPECT_EQ(file.substr(database.size()), checksum);
  EXPECT_EQ(bolt::CheckedFile(database).Read().at("key").size(), 3000u);
  EXPECT_EQ(Backups(), 0u);
}

TEST_F(BackupServiceTest, OverTheJsonGateway) {
  Put(10, 100);
  for (const char* body : {"", "{}"}) {
    const std::string answer = h_.Http("/v3/maintenance/snapshot", "POST", body);
    EXPECT_THAT(answer, HasSubstr("HTTP/1.1 200"));
    EXPECT_THAT(answer, HasSubstr("{\"result\":{\"blob\":\""));
    EXPECT_THAT(answer, Not(HasSubstr("\"error\"")));
  }
}

TEST_F(BackupServiceTest, FewAtATime) {
  Put(3000, 1000);
  ApiHarness::Stream streams[3];
  for (ApiHarness::Stream& stream : streams) h_.Open(kSnapshot, "", &stream, true);
  h_.world().RunFor(env::seconds(10));
  int refused = 0;
  for (const ApiHarness::Stream& stream : streams) {
    ASSERT_TRUE(stream.done.has_value());
    if (stream.done->ok()) continue;
    ++refused;
    EXPECT_EQ(*stream.done,
              Status(StatusCode::kResourceExhausted, "etcdserver: too many requests"));
  }
  EXPECT_EQ(refused, 1);
}

TEST_F(BackupServiceTest, AClientThatDoesNotReadKeepsNoFilesForLong) {
  Put(3000, 10'000);
  ApiHarness::Stream stream;
  h_.Open(kSnapshot, "", &stream, true);
  h_.world().RunFor(env::milliseconds(20));
  h_.PauseClients();
  h_.world().RunFor(env::seconds(30));
  EXPECT_EQ(Backups(), 1u);
  h_.world().RunFor(env::seconds(200));
  EXPECT_EQ(Backups(), 0u);
  h_.ResumeClients();
  h_.world().RunFor(env::seconds(1));
  ASSERT_TRUE(stream.done.has_value());
  EXPECT_FALSE(stream.done->ok());
}

TEST_F(BackupServiceTest, AClientMayLeave) {
  Put(3000, 10'000);
  ApiHarness::Stream stream;
  h_.Open(kSnapshot, "", &stream, true);
  h_.world().RunFor(env::milliseconds(20));
  h_.OnClients([&] { stream.client->Cancel(stream.call); });
  h_.world().RunFor(env::seconds(1));
  EXPECT_EQ(Backups(), 0u);
}

TEST_F(BackupServiceTest, DamageEndsTheStreamWithAnError) {
  Put(5000, 10'000);  // more than it reads at a time
  ApiHarness::Stream stream;
  h_.Open(kSnapshot, "", &stream, true);
  h_.world().RunFor(env::milliseconds(20));
  h_.files_error() = Status(StatusCode::kDataLoss, "a bad block");
  h_.world().RunFor(env::seconds(10));
  ASSERT_TRUE(stream.done.has_value());
  EXPECT_FALSE(stream.done->ok());
  EXPECT_EQ(h_.store_checks(), 1);
  EXPECT_TRUE(h_.failed_reads().empty()) << "only the backup is known to be damaged";
  EXPECT_EQ(Backups(), 0u);
}

}  // namespace
}  // namespace cairn::etcd::backup_service_test
