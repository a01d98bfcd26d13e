#include "src/net/tls/ciphers.h"

#include <gtest/gtest.h>

#include <vector>

namespace cairn::tls::ciphers_test {
namespace {

TEST(Ciphers, HaveGosNames) {
  const std::vector<std::string> names = {
      "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
      "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305",  "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
      "TLS_RSA_WITH_AES_128_CBC_SHA",          "TLS_AES_128_GCM_SHA256"};
  const auto list = OpensslCiphers(names);
  ASSERT_TRUE(list.ok()) << list.status().message();
  EXPECT_EQ(*list,
            "ECDHE-RSA-AES128-GCM-SHA256:ECDHE-ECDSA-AES256-GCM-SHA384:"
            "ECDHE-RSA-CHACHA20-POLY1305:ECDHE-RSA-CHACHA20-POLY1305:AES128-SHA");
}

TEST(Ciphers, UnknownOnesAndTls13AloneAreRefused) {
  EXPECT_FALSE(OpensslCiphers(std::vector<std::string>{"TLS_NONSENSE"}).ok());
  EXPECT_FALSE(OpensslCiphers(std::vector<std::string>{"TLS_AES_128_GCM_SHA256"}).ok());
}

}  // namespace
}  // namespace cairn::tls::ciphers_test
