#include <gtest/gtest.h>

#include <string>

#include "src/base/hex.h"
#include "src/objects/cipher/key_stream.h"
#include "src/objects/cipher/keys.h"

namespace cairn::objects {
namespace cipher_test {
namespace {

// The fixed bytes come from Python's `cryptography`, by the rules in the page of the format.
pb::WrappedKeys Recorded() {
  pb::WrappedKeys keys;
  for (const uint64_t id : {7, 8}) {
    pb::WrappedKeys::Key& key = *keys.add_keys();
    key.set_id(id);
    key.set_first_extent(10 * id);
  }
  keys.set_master(0x5cf9a357db7a2d22);
  keys.set_secrets(
      *FromHex("f41adffbde9e39e504dfb7ed9f7898578b5682fe7af939ad6b18eb01f46d392af3292681"
               "7b834ee507024feffd88865ab5b1afa21be62a16fc27c7efed1aace04310d66a1367aceb"));
  return keys;
}

Result<MasterKeys> MasterOf(char digit) { return ParseMasterKeys(std::string(64, digit)); }

TEST(Cipher, RecordedKeysGiveTheRecordedStream) {
  const Result<DataKeys> keys = DataKeys::Unwrap(Recorded(), MasterOf('a'));
  ASSERT_TRUE(keys.ok()) << keys.status();
  EXPECT_EQ(keys->newest(), 8U);
  std::string bytes = "some plain bytes here";
  keys->Apply({{8, 99}, 1'000'003}, &bytes);
  EXPECT_EQ(bytes, *FromHex("1c2d7b8f45990c93b5cd38dbf4471cfbdcca739b6c"));
}

TEST(Cipher, AnExtentHasTheLastKeyBeforeIt) {
  EXPECT_EQ(DataKeyOf(Recorded(), 69), 0U);
  EXPECT_EQ(DataKeyOf(Recorded(), 79), 7U);
  EXPECT_EQ(DataKeyOf(Recorded(), 80), 8U);
}

TEST(Cipher, AWrongKeyOrRecordUnwrapsNothing) {
  EXPECT_EQ(DataKeys::Unwrap(Recorded(), MasterOf('b')).status().code(),
            StatusCode::kPermissionDenied);
  pb::WrappedKeys damaged = Recorded();
  (*damaged.mutable_secrets())[20] ^= 1;
  EXPECT_FALSE(DataKeys::Unwrap(damaged, MasterOf('a')).ok());
  damaged.clear_secrets();
  EXPECT_FALSE(DataKeys::Unwrap(damaged, MasterOf('a')).ok());
}

TEST(Cipher, AStreamCanBeCutAnywhere) {
  const std::string key(kCipherKeyBytes, 'k'), plain(70, 'p');
  std::string whole = plain;
  ApplyKeyStream(key, 4090, whole, whole.data());
  for (size_t cut = 0; cut <= whole.size(); ++cut) {
    std::string rest = whole.substr(cut);
    ApplyKeyStream(key, 4090 + cut, rest, rest.data());
    EXPECT_EQ(rest, plain.substr(cut));
  }
}

TEST(Cipher, AFileHasKeysInHexOrBase64) {
  const Result<MasterKeys> keys = ParseMasterKeys("# first\r\n" + std::string(64, 'A') +
                                                  " # old\r\n\n" + std::string(42, 'q') + "o=");
  ASSERT_TRUE(keys.ok()) << keys.status();
  ASSERT_EQ(keys->size(), 2U);
  EXPECT_EQ(keys->front().id, keys->back().id);
  for (const size_t digits : {0, 32, 63, 65, 128})
    EXPECT_FALSE(ParseMasterKeys(std::string(digits, 'a')).ok()) << digits;
}

}  // namespace
}  // namespace cipher_test
}  // namespace cairn::objects
