// The endpoints of a process that is not a member yet.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/net/http/test_server.h"
#include "src/services/etcd/api/health/endpoints.h"

namespace cairn::etcd::probes_test {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;

class ProbesTest : public http::testing::ServerTest {
 protected:
  ProbesTest() : ServerTest(Http1Alone()) {}
  void SetUp() override {
    ServerTest::SetUp();
    ServeProbes(*server_, {.trouble = [] { return "it waits"; },
                           .metrics = [] { return MetricsPage({}, /*has_leader=*/false); }});
  }
  static http::Options Http1Alone() {
    http::Options options;
    options.http2 = false;
    return options;
  }
  // Returns everything received until the connection closes.
  std::string Send(const std::string& bytes) {
    auto raw = Raw();
    raw->parse = false;
    raw->Send(bytes);
    EXPECT_TRUE(Until([&] { return raw->closed; })) << bytes;
    return raw->received;
  }
  std::string Ask(const std::string& request) {
    return Send(request + " HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
  }
};

TEST_F(ProbesTest, TheProcessLivesAndIsNotReady) {
  for (const char* path : {"/livez", "/livez/serializable_read", "/livez?verbose",
                           "/health?exclude=NOSPACE&serializable=true", "/version"}) {
    EXPECT_THAT(Ask(std::string("GET ") + path), StartsWith("HTTP/1.1 200")) << path;
  }
  for (const char* path : {"/readyz", "/readyz/linearizable_read", "/health"}) {
    const std::string answer = Ask(std::string("GET ") + path);
    EXPECT_THAT(answer, StartsWith("HTTP/1.1 503")) << path;
    EXPECT_THAT(answer, HasSubstr("it waits"));
  }
  EXPECT_THAT(Ask("GET /health"),
              HasSubstr("\r\n\r\n{\"health\":\"false\",\"reason\":\"it waits\"}"));
  const std::string metrics = Ask("GET /metrics");
  EXPECT_THAT(metrics, HasSubstr("\netcd_server_has_leader 0\n"));
  EXPECT_THAT(metrics, HasSubstr("\ncairn_build_info{formats=\"1 to 7\",version="));
  EXPECT_THAT(metrics, HasSubstr("\netcd_server_version{server_version=\"3.6.9\"} 1\n"));
}

TEST_F(ProbesTest, WhoWantsMoreIsNotAnsweredAndGoesElsewhere) {
  EXPECT_THAT(Ask("POST /v3/kv/range"), IsEmpty());
  EXPECT_THAT(Ask("GET /"), IsEmpty());
  EXPECT_THAT(Send("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), IsEmpty());
}

}  // namespace
}  // namespace cairn::etcd::probes_test
