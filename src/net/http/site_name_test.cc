#include "src/net/http/site_name.h"

#include <gtest/gtest.h>

#include "src/net/http/test_server.h"

namespace cairn::http::testing::site_name_test {

TEST(SiteName, ComesFromHostsInTheDomainOnly) {
  for (const char* host : {"a.etcd.test", "A.Etcd.Test:2379", "a.etcd.test.:1"})
    EXPECT_EQ(SiteOfHost("etcd.test", host), "a");
  for (const char* host : {"etcd.test", "aetcd.test", "a.etcd.test.org", "[::1]:2379", ""})
    EXPECT_EQ(SiteOfHost("etcd.test", host), "");
}

class SiteNameTest : public ServerTest {
 protected:
  SiteNameTest() { options_.site_domain = "etcd.test"; }
};

TEST_F(SiteNameTest, TheFieldHostCountsInHttp2Too) {
  server_->HandleUnary("/t.T/Site", [](const CallInfo& info, std::string_view, UnaryCall call) {
    call.Reply(std::string(info.site));
  });
  ClientOptions options;
  options.metadata = {{"host", "a.etcd.test"}};
  EXPECT_EQ(Call(*Client(options), "/t.T/Site", "").message, "a");
}

}  // namespace cairn::http::testing::site_name_test
