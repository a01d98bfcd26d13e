// Bodies that take time, and what happens to them when clients, disks and members fail.
#include "src/services/s3/gateway/document.h"
#include "src/services/s3/gateway/gateway_harness.h"

namespace cairn::s3::streams_test {

using env::milliseconds;
using env::seconds;

class Streams : public GatewaysBase {
 protected:
  explicit Streams(size_t members = 1) : GatewaysBase(members) {
    adjust_node_ = [](size_t, objects::NodeOptions& node) {
      node.manager.trash_time = seconds(4);
      node.port.seal_after = seconds(1);
      node.port.memory_bytes = 2 << 20;
    };
    options_.pin_after = seconds(2);
  }

  env::sim::Disk& disk() { return hosts_[0]->disk(); }
  std::vector<std::string> ExtentFiles() {
    std::vector<std::string> paths = disk().Paths();
    std::erase_if(paths, [this](const std::string& path) {
      return !path.starts_with("/disk/") || disk().FileBytes(path) < 100'000;
    });
    return paths;
  }
  // The client reads nothing for longer than the trash's time. Returns the status.
  int DownloadWhileDeleted() {
    Begin();
    const std::string bytes = RandomBytes(4 << 20);
    Expect({{{"PUT /box/k", {}, bytes}}});
    Wire& wire = Open(Message({"GET /box/k"}));
    wire.SetReading(false);
    world_.RunFor(milliseconds(200));
    Expect({{{"DELETE /box/k"}, 204}});
    world_.RunFor(seconds(10));
    EXPECT_LT(gateways_[0]->stats().object_bytes_sent, 2u << 20);
    wire.SetReading(true);
    const ClientAnswer answer = AnswerOn(wire);
    EXPECT_TRUE(bytes.starts_with(answer.body));
    return answer.status;
  }
};

TEST_F(Streams, ContinueComesOnlyForAWriteThatCanSucceed) {
  Begin();
  const auto head = [this](const std::string& line, const std::string& body, NamedValues headers) {
    headers.emplace_back("expect", "100-continue");
    const std::string message = Message({line, headers, body});
    return message.substr(0, message.size() - body.size());
  };
  Wire& wire = Open(head("PUT /box/empty", "", {}));
  EXPECT_EQ(AnswerOn(wire).status, 200);
  EXPECT_TRUE(std::exchange(wire.continued, false));
  wire.Send(head("PUT /box/k", "body", {}));
  ASSERT_TRUE(Until([&] { return wire.continued; }));
  wire.Send("body");
  EXPECT_EQ(AnswerOn(wire).status, 200);

  catalogpb::Write quota;
  quota.set_bucket("box");
  quota.set_set_quota(6);
  ASSERT_TRUE(Write(0, quota).ok());
  for (const auto& [message, status] : {std::pair{head("PUT /none/k", "body", {}), 404},
                                        {head("PUT /box/k", "body", {{"if-none-match", "*"}}), 412},
                                        {head("PUT /box/j", "body", {}), 403}}) {
    Wire& refused = Open(message);
    EXPECT_EQ(AnswerOn(refused).status, status);
    EXPECT_FALSE(refused.continued);
  }
}

TEST_F(Streams, AnUploadThatBreaksOffLeavesNothing) {
  Begin();
  const std::string message = Message({"PUT /box/k", {}, RandomBytes(2 << 20)});
  Wire& wire = Open(message.substr(0, message.size() - 1));
  ASSERT_TRUE(Until([&] { return wire.unsent_bytes() == 0 && !ExtentFiles().empty(); }));
  wire.Close();
  Expect({{{"HEAD /box/k"}, 404}});
  EXPECT_TRUE(Until([&] { return ExtentFiles().empty(); }));

  const GatewayStats stats = gateways_[0]->stats();
  EXPECT_EQ(stats.requests_in_flight, 0u);
  const auto put = std::ranges::find(stats.operations, "PutObject", &GatewayStats::Operation::name);
  ASSERT_NE(put, stats.operations.end());
  EXPECT_EQ(put->answers, (std::map<int, uint64_t>{{499, 1}}));
}

TEST_F(Streams, ASlowDiskStopsTheReading) {
  Begin();
  const std::string bytes = RandomBytes(4 << 20);
  Expect({{{"PUT /box/first", {}, bytes.substr(0, 100'000)}}});
  Wire& wire = Open(Message({"PUT /box/k", {}, bytes}));
  ASSERT_TRUE(Until([&] { return gateways_[0]->stats().object_bytes_received > 200'000; }));
  disk().faults().hangs_until = world_.now() + milliseconds(500);
  world_.RunFor(milliseconds(400));
  EXPECT_LT(gateways_[0]->stats().object_bytes_received, 2u << 20);
  EXPECT_EQ(AnswerOn(wire).status, 200);
  Expect({{{"GET /box/k"}, 200, {"=" + bytes}}});
}

TEST_F(Streams, LargeUploadsWaitForMemoryAndSmallOnesDoNot) {
  options_.memory_bytes = 128 << 10;
  options_.memory = pool_.Add("s3", options_.memory_bytes);
  options_.memory_timeout = seconds(1);
  Begin();
  // A document stays in memory until it is whole.
  const std::string document = Message({"PUT /box?tagging", {}, std::string(100'000, 'a')});
  Wire& first = Open(document.substr(0, document.size() - 1));
  world_.RunFor(milliseconds(100));
  Expect({
      {{"PUT /box/small", {}, std::string(5000, 'a')}},
      {{"PUT /box/large", {}, std::string(200'000, 'a')}, 503, {"SlowDown"}},
  });
  Wire& second = Open(Message({"PUT /box/k", {}, std::string(200'000, 'a')}));
  world_.RunFor(milliseconds(500));
  EXPECT_FALSE(second.reader.done());
  first.Send("a");
  EXPECT_EQ(AnswerOn(first).status, 400);
  EXPECT_EQ(AnswerOn(second).status, 200);
  EXPECT_EQ(pool_.stats()[0].waits, 2u);
  EXPECT_EQ(pool_.stats()[0].refusals, 1u);
}

TEST_F(Streams, SlowBodiesKeepNobodyWaiting) {
  options_.memory_bytes = 256 << 10;
  options_.memory_timeout = seconds(5);
  Begin();
  const std::string bytes = RandomBytes(200'000);
  const std::string message = Message({"PUT /box/slow", {}, bytes});
  Open(Message({"PUT /box?tagging", {}, bytes}).substr(0, 5000));
  std::vector<Wire*> slow(8);
  for (Wire*& wire : slow) wire = &Open(message.substr(0, 9000));
  world_.RunFor(milliseconds(100));
  Expect({{{"PUT /box/fast", {}, bytes}}});
  for (Wire* wire : slow) wire->Send(message.substr(9000));
  for (Wire* wire : slow) EXPECT_EQ(AnswerOn(*wire).status, 200);
  Expect({{{"GET /box/slow"}, 200, {"=" + bytes}}});
}

TEST_F(Streams, DocumentsThatBeginSlowlyCannotFillTheMemory) {
  options_.memory_bytes = 128 << 10;
  Begin();
  const std::string document = Message({"PUT /box?tagging", {}, std::string(100'000, 'a')});
  std::vector<Wire*> wires(3);
  for (Wire*& wire : wires) wire = &Open(document.substr(0, 2000));
  world_.RunFor(seconds(1));
  for (Wire* wire : wires) {
    wire->Send(document.substr(2000, document.size() - 2001));
    world_.RunFor(milliseconds(100));
  }
  ASSERT_TRUE(wires[2]->reader.done());
  EXPECT_EQ(AnswerOn(*wires[2]).status, 503);
  wires[0]->Send("a");
  EXPECT_EQ(AnswerOn(*wires[0]).status, 400);
}

TEST_F(Streams, AWriteWhoseClientHasLeftIsDropped) {
  Begin();
  for (const Ask& abandoned : {Ask{"PUT /box/k", {}, "old"}, Ask{"DELETE /box/k"}}) {
    Wire& wire = Open(Message({"PUT /box/k", {}, "kept"}));
    ASSERT_EQ(AnswerOn(wire).status, 200);
    for (env::sim::Process* loop : hosts_[0]->process()->loops()) loop->StallFor(seconds(1));
    wire.Send(Message(abandoned));
    wire.Close();
    world_.RunFor(seconds(2));
    Expect({{{"GET /box/k"}, 200, {"=kept"}}});
  }
}

TEST_F(Streams, SoIsTheBodyForAnotherService) {
  int served = 0;
  const auto answer = [&served](Call& call) -> env::Routine<> {
    const auto accept = [](std::string_view) { return MaybeError(); };
    co_await ReadDocument(call, accept);
    ++served;
    call.Reply(200);
  };
  const auto serve = [&answer](Call& call) { call.Run(answer(call)); };
  options_.own_paths = {{.name = "other", .serve = serve}};
  Begin();
  const Ask ask{"POST /_cairn/other", {}, "body"};
  Expect({{ask}});
  const std::string message = Message(ask);
  Wire& wire = Open(message.substr(0, message.size() - 1));
  world_.RunFor(milliseconds(100));
  for (env::sim::Process* loop : hosts_[0]->process()->loops()) loop->StallFor(seconds(1));
  wire.Send("y");
  wire.Close();
  world_.RunFor(seconds(2));
  EXPECT_EQ(served, 1);
}

TEST_F(Streams, TheFailuresOfAnotherServiceAreCountedApart) {
  const auto serve = [](Call& call) { call.Reply(call.request().Query("fail") ? 503 : 400); };
  options_.own_paths = {{.name = "other", .serve = serve}};
  Begin();
  const uint64_t failed = gateways_[0]->stats().failed_requests;
  Expect({{{"GET /_cairn/other?fail=1"}, 503}, {{"GET /_cairn/other"}, 400}});
  const GatewayStats stats = gateways_[0]->stats();
  EXPECT_EQ(stats.own_requests.at("other").count, 2u);
  EXPECT_EQ(stats.own_requests.at("other").failed, 1u);
  EXPECT_EQ(stats.failed_requests, failed);
}

TEST_F(Streams, PausedDownloadsHoldLittleAndLockNobodyOut) {
  options_.memory_bytes = 512 << 10;
  options_.memory = pool_.Add("s3", options_.memory_bytes);
  Begin();
  const std::string bytes = RandomBytes(500'000);
  Expect({{{"PUT /box/k", {}, bytes}}});
  std::vector<Wire*> paused(12);
  for (Wire*& wire : paused) {
    wire = &Open(Message({"GET /box/k"}));
    wire->SetReading(false);
    world_.RunFor(milliseconds(100));
  }
  Expect({{{"GET /box"}}, {{"GET /box/k"}, 200, {"=" + bytes}}});
  EXPECT_GT(pool_.stats()[0].used_bytes, 0u);
  for (Wire* wire : paused) wire->SetReading(true);
  for (Wire* wire : paused) EXPECT_TRUE(AnswerOn(*wire).body == bytes);
  EXPECT_TRUE(Until([&] { return pool_.stats()[0].used_bytes == 0; }));
}

TEST_F(Streams, UnreadAnswersGiveWayWhenMemoryIsShort) {
  options_.memory_bytes = 512 << 10;
  options_.memory = pool_.Add("s3", options_.memory_bytes);
  const auto serve = [](Call& call) { call.Reply(200, call.Fields(), std::string(600'000, 'a')); };
  options_.own_paths = {{.name = "other", .serve = serve}};
  Begin();
  for (int i = 0; i < 4; ++i) {
    Open(Message({"GET /_cairn/other"})).SetReading(false);
    world_.RunFor(milliseconds(100));
  }
  world_.RunFor(seconds(6));
  Expect({{{"GET /box"}}});
  EXPECT_EQ(pool_.stats()[0].refusals, 3u) << "one may stay";
}

TEST_F(Streams, ASlowDownloadKeepsItsBytesAlive) {
  EXPECT_EQ(DownloadWhileDeleted(), 200);
  EXPECT_TRUE(Until([&] { return ExtentFiles().empty(); }));
}

TEST_F(Streams, WithoutItsPinItIsBrokenOff) {
  options_.pin_after = seconds(100);
  EXPECT_EQ(DownloadWhileDeleted(), 0);
}

TEST_F(Streams, LostBytesAreAnErrorOrABrokenConnection) {
  Begin();
  const std::string bytes = RandomBytes(3 << 20);
  Expect({{{"PUT /box/k", {}, bytes}}});
  ASSERT_EQ(ExtentFiles().size(), 1u);
  ASSERT_TRUE(disk().FlipBit(ExtentFiles()[0], (3 << 20) - 100, 0));
  const ClientAnswer broken = Do({"GET /box/k"});
  EXPECT_EQ(broken.status, 0);
  EXPECT_TRUE(!broken.body.empty() && bytes.starts_with(broken.body));
  Expect({{{"GET /box/k", {{"range", "bytes=-10000"}}}, 500, {"InternalError"}}});
}

TEST_F(Streams, AFullDiskRefusesWritesAndServesTheRest) {
  Begin();
  const std::string bytes = RandomBytes(100'000);
  Expect({{{"PUT /box/k", {}, bytes}}});
  // It is within the disk's reserve, which the log may still use.
  disk().faults().capacity_bytes = disk().used_bytes() + (1 << 20);
  world_.RunFor(seconds(5));
  Expect({
      {{"PUT /box/j", {}, RandomBytes(2 << 20)}, 507, {"StorageFull"}},
      {{"GET /box/k"}, 200, {"=" + bytes}},
      {{"DELETE /box/k"}, 204},
  });
}

class ThreeGateways : public Streams {
 protected:
  ThreeGateways() : Streams(3) { Begin(); }
};

TEST_F(ThreeGateways, OneOfTheRacingWritersWins) {
  for (const NamedValues& condition :
       {NamedValues{{"if-none-match", "*"}}, NamedValues{{"x-amz-write-offset-bytes", "5000"}}}) {
    std::vector<Wire*> wires;
    wires.reserve(6);
    for (size_t i = 0; i < 6; ++i) {
      wires.push_back(&Open(Message({"PUT /box/k", condition, RandomBytes(5000)}), i % 3));
    }
    std::map<int, int> statuses;
    for (Wire* wire : wires) ++statuses[AnswerOn(*wire).status];
    const int lost = condition[0].first == "if-none-match" ? 412 : 400;
    EXPECT_EQ(statuses, (std::map<int, int>{{200, 1}, {lost, 5}}));
  }
}

TEST_F(ThreeGateways, AnUploadOutlivesAnotherMemberAndALoneOneSaysSo) {
  const std::string bytes = RandomBytes(2 << 20), health = "GET /_cairn/health HTTP/1.0\r\n\r\n";
  Wire& wire = Open(Message({"PUT /box/k", {}, bytes}));
  ASSERT_TRUE(Until([&] { return wire.unsent_bytes() < (1 << 20); }));
  Kill(1);
  EXPECT_EQ(AnswerOn(wire).status, 200);
  Expect({{{"GET /box/k"}, 200, {"=" + bytes}}}, 2);
  EXPECT_EQ(AnswerOn(Open(health)).status, 200);

  Kill(2);
  Expect({
      {{"DELETE /box/k"}, 503, {"ServiceUnavailable"}},
      {{"GET /box/k"}, 503},
  });
  const uint64_t failed = gateways_[0]->stats().failed_requests;
  EXPECT_GE(failed, 2u);
  EXPECT_EQ(AnswerOn(Open(health)).status, 503);
  EXPECT_EQ(gateways_[0]->stats().failed_requests, failed) << "a probe is no client";
}

}  // namespace cairn::s3::streams_test
