#include "src/services/zookeeper/admin/admin.h"

#include <gtest/gtest.h>

namespace cairn::zookeeper::admin_test {
namespace {

class AdminTest : public ::testing::Test, public Facts {
 protected:
  ServerFacts Server() const override { return server_; }
  void VisitConnections(absl::FunctionRef<bool(const ConnectionFacts&)> visit) const override {
    visit({.peer = "10.0.0.1:5", .session = 255, .timeout_ms = 4000, .last_op = Op::kGetData});
  }
  void VisitWatches(PathVisitor visit) const override {
    if (visit(255, "/a")) visit(255, "/\"b");
  }
  void VisitSessions(absl::FunctionRef<bool(int64_t, int32_t)> visit) const override {
    visit(255, 4000);
  }
  void VisitEphemerals(PathVisitor visit) const override { visit(255, "/e"); }
  void ResetServerTraffic() override { server_.traffic = {}; }
  void ResetConnectionTraffic() override {}
  size_t ShedConnections(size_t) override { return 0; }
  void ObserveService(std::function<void(Service*)>) override {}

  std::string Word(std::string_view word) { return AnswerWord(word, admin_, *this); }
  std::string Page(std::string_view name) { return MakeAdminPage(name, admin_, *this).json; }

  Admin admin_{{.words = {"*"}}, {}, [] { return 7; }};
  ServerFacts server_{
      .serving = true,
      .server_id = 2,
      .leader_id = 1,
      .config = "server.1=[::1]:1:2:participant;[::1]:3\nserver.2=b.c:4:5:observer\nversion=1",
      .zxid = 26,
      .nodes = 5};
};

void ExpectIn(const std::string& text, const std::string& part) {
  EXPECT_NE(text.find(part), std::string::npos) << "no " << part << " in: " << text;
}

TEST_F(AdminTest, WordsHaveZooKeepersFormats) {
  server_.traffic.AddAnswers(1, env::milliseconds(1));
  server_.traffic.AddAnswers(1, env::milliseconds(4));
  ExpectIn(Word("stat"),
           " UTC\nClients:\n /10.0.0.1:5[1](queued=0,recved=0,sent=0)\n\n"
           "Latency min/avg/max: 1/2.5000/4\nReceived: 0\nSent: 2\nConnections: 0\nOutstanding: 0\n"
           "Zxid: 0x1a\nMode: follower\nNode count: 5\n");
  EXPECT_EQ(Word("srst"), "Server stats reset.\n");
  ExpectIn(Word("mntr"), "\nzk_packets_sent\t0\n");
  ExpectIn(Word("cons"), ",sid=0xff,lop=GETD,est=0,to=4000,");
  ExpectIn(Word("conf"), "electionPort=5\nquorumPort=4\npeerType=1\nmembership: \nserver.1=");
  ExpectIn(Word("dump"), "Sessions with Ephemerals (1):\n0xff:\n\t/e\n");
  EXPECT_EQ(Word("wchc"), "0xff\n\t/a\n\t/\"b\n\n");
  EXPECT_EQ(Word("dirs"), "datadir_size: 0\nlogdir_size: 7\n");
}

TEST_F(AdminTest, OnlyAllowedWordsAreAnswered) {
  admin_.settings.words = {"ruok"};
  server_.serving = false;
  EXPECT_EQ(Word("ruok"), "imok");
  EXPECT_EQ(Word("dump"), "dump is not executed because it is not in the whitelist.\n");
  EXPECT_EQ(Word("srvr"), "This ZooKeeper instance is not currently serving requests\n");
  EXPECT_EQ(Word("what"), "");
}

TEST_F(AdminTest, PagesAreJson) {
  EXPECT_EQ(Page("wchc"), R"({
  "session_id_to_watched_paths" : {
    "255" : [ "/a", "/\"b" ]
  },
  "command" : "watches",
  "error" : null
})");
  ExpectIn(Page("leader"), R"("leader_ip" : "[::1]")");
  ExpectIn(Page("observers"), R"("b.c:4")");
  ExpectIn(Page("what"), "Unknown command: what");
}

TEST_F(AdminTest, ALongListSaysThatItIsCut) {
  admin_.settings.max_list_bytes = 100;
  EXPECT_EQ(Word("wchp"), "/a\n\t0xff\n(the list is too long and ends here)\n\n");
  ExpectIn(Page("wchp"), R"("truncated" : true)");
}

}  // namespace
}  // namespace cairn::zookeeper::admin_test
