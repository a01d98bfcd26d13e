#include "src/services/s3/config/s3_flags.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "src/config/config.h"

namespace cairn::config::s3_flags_test {
namespace {

using Texts = std::vector<std::string>;

Result<S3Config> Read(Texts flags) {
  FlagTable table = ProcessFlags();
  table.Add(S3Flags());
  flags.emplace_back("--data-dir=/srv/m1/");
  const FlagValues values = *ReadFlags(table, flags, {});
  Config config = *MakeConfig(values);
  return ReadS3(values, &config);
}

TEST(S3Flags, TheGatewayAsksForNoCertificates) {
  const S3Config s3 = *Read({"--listen-s3-urls=https://127.0.0.1:9000", "--cert-file=c",
                             "--key-file=k", "--trusted-ca-file=ca", "--client-cert-auth"});
  EXPECT_EQ(s3.tls.cert_file, "c");
  EXPECT_FALSE(s3.tls.AsksForCertificates());
}

TEST(S3Flags, WrongValuesSayWhatToDo) {
  const std::vector<std::pair<Texts, std::string>> cases = {
      {{"--listen-s3-urls=https://127.0.0.1:9000"}, "--s3-cert-file"},
      {{"--listen-s3-urls=http://example.com:9000"}, "IP address"},
      {{"--s3-cert-file=c"}, "go together"},
      {{"--s3-domain=http://s3.example.com"}, "such as s3.example.com"}};
  for (const auto& [flags, advice] : cases) {
    const std::string message = Read(flags).status().message();
    EXPECT_NE(message.find(advice), std::string::npos) << flags.back() << ": " << message;
  }
}

}  // namespace
}  // namespace cairn::config::s3_flags_test
