// Sites, the forwarder and the relay together: three members on one simulated loop. Then the bridge:
// three loops of one member.
#include "src/net/relay/relay.h"

#include <gtest/gtest.h>

#include <array>
#include <deque>
#include <functional>

#include "src/env/sim/loops.h"
#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/net/http/local_call.h"
#include "src/net/http/sites.h"
#include "src/net/relay/bridge.h"
#include "src/net/relay/call_forwarder.h"

namespace cairn::relay::relay_test {

using env::milliseconds;
using env::seconds;
using Started = Result<std::unique_ptr<http::LocalCall>>;

// Answers each message with its number in the stream. "flood" sends for as long as there is room.
// A message that begins with a dot gets no answer.
class Numbering final : public http::StreamHandler {
 public:
  Numbering(const http::CallInfo& info, http::StreamCall call)
      : call_(call), count_(info.resumed.size()) {}
  void OnMessage(std::string_view message) override {
    if (message.starts_with('.')) return;
    floods_ = message == "flood";
    if (!floods_) call_.Send(std::to_string(count_++) + ":" + std::string(message));
    OnDrained();
  }
  void OnDrained() override {
    for (; floods_ && count_ < 100 && call_.HasRoom(100'000); ++count_)
      call_.Send(std::string(100'000, 'x'));
  }
  void OnHalfClose() override { call_.Finish(OkStatus()); }
  void OnCancelled() override {}
  std::optional<http::Suspended> Suspend() override {
    return http::Suspended{std::string(count_, '.')};
  }

 private:
  http::StreamCall call_;
  size_t count_;
  bool floods_ = false;
};

struct Client final : http::LocalReceiver {
  size_t OnMessage(std::string message) override {
    if (!reads) unread += message.size();
    answers.push_back(std::move(message));
    return unread;
  }
  void OnBegin(uint64_t) override { answers.emplace_back(); }
  size_t OnPiece(std::string piece) override {
    if (!reads) unread += piece.size();
    answers.back() += piece;
    return unread;
  }
  size_t unsent_bytes() const override { return unread; }
  void OnDone(const Status& status) override { end = status; }

  std::vector<std::string> answers;
  std::optional<Status> end;
  bool reads = true;
  size_t unread = 0;
  std::unique_ptr<http::LocalCall> call;
};

struct Member final : transport::Sender, Guide, Destination {
  static http::Options HttpOptions() {
    http::Options options;
    options.metadata = {"color", "token"};
    options.connection_budget_bytes = 4 << 20;
    return options;
  }
  Member(env::Env env, std::deque<Member>& members, uint64_t number)
      : executor(env.executor),
        all(members),
        id(number),
        server(http::Server::Create(env, HttpOptions())) {
    site.HandleStream("/t/Number", [this](const http::CallInfo& info, http::StreamCall call) {
      streams.push_back(call);
      return std::make_unique<Numbering>(info, call);
    });
    site.HandleUnary("/t/Do", [this](const http::CallInfo& info, std::string_view message,
                                     http::UnaryCall call) {
      done.emplace_back(message);
      held = call;
      if (message != "hold")
        call.Reply(std::string(info.peer) + " " + std::string(info.common_name) + " " +
                   info.metadata[1]);
    });
  }
  ~Member() override { site.Close({StatusCode::kUnavailable, "closed"}); }

  bool Send(NodeId to, transport::Channel, transport::Frame frame) override {
    if (all[to.value - 1].down) return false;
    ++frames;
    for (int i = copies(); i > 0; --i) {
      wire.emplace_back(to, frame);
      executor.Schedule(executor.Now() + milliseconds(1), [this] {
        const auto [receiver, next] = std::move(wire.front());
        wire.pop_front();
        all[receiver.value - 1].relay.OnFrame(id, next.kind, next.head);
      });
    }
    return true;
  }
  void Flush() override {}
  Started Lead(const http::CallInfo& info, Search& search,
               http::FollowingReceiver* receiver) override {
    if (site.serving()) return site.Take(info, receiver);
    search.member = NodeId(search.member.value == 2 ? 3 : 2);
    return relay.Start(search.member, GroupId(7), info, search.streaming, receiver);
  }
  Status Translate(const Status& error) const override { return error; }
  Started Take(GroupId, const http::CallInfo& info, http::FollowingReceiver* receiver) override {
    return site.serving() ? site.Take(info, receiver) : Started(nullptr);
  }
  void OnNote(NodeId, GroupId, std::string_view) override {}

  env::Executor& executor;
  std::deque<Member>& all;
  const NodeId id;
  bool down = false;
  int frames = 0;
  std::function<int()> copies = [] { return 1; };  // that arrive of a frame
  std::deque<std::pair<NodeId, transport::Frame>> wire;
  std::vector<std::string> done;
  http::UnaryCall held;
  std::vector<http::StreamCall> streams;
  std::unique_ptr<http::Server> server;
  Relay relay{executor, *this, server->options(), *this};
  CallForwarder forwarder{executor, *this, {seconds(7), 1 << 20}};
  http::Sites sites{executor,
                    *server,
                    {std::bind_front(&CallForwarder::Unary, &forwarder),
                     std::bind_front(&CallForwarder::Stream, &forwarder), nullptr}};
  http::Site site{sites, "a"};
};

// All clients are those of the first member.
class RelayTest : public ::testing::Test {
 protected:
  RelayTest() {
    host_.Start([this](env::sim::Process& process) {
      for (uint64_t id = 1; id <= 3; ++id) members_.emplace_back(process.env(), members_, id);
      process.OnDeath([this] {
        clients_.clear();
        members_.clear();
      });
    });
    world_.RunFor(milliseconds(10));
  }
  void Run(env::Task task, env::Duration time = milliseconds(200)) {
    host_.process()->Post(std::move(task));
    world_.RunFor(time);
  }
  void MoveTo(size_t index) {
    for (size_t i = 0; i < members_.size(); ++i) members_[i].site.SetServing(i == index);
    for (Member& member : members_) {
      if (!member.site.serving()) member.site.HandOver();
    }
  }
  Client& Call(const std::string& path, const std::string& message,
               env::Duration time = milliseconds(200)) {
    Client& client = clients_.emplace_back();
    Run(
        [this, &client, path, message] {
          const std::array<std::string, 2> metadata = {"", "secret"};
          client.call = *members_[0].server->StartLocal({.path = path,
                                                         .peer = "c:1",
                                                         .common_name = "ann",
                                                         .metadata = metadata,
                                                         .site = "a"},
                                                        &client);
          client.call->Send(message);
        },
        time);
    return client;
  }

  std::deque<Member> members_;
  std::deque<Client> clients_;
  env::sim::World world_{7};
  env::sim::Host& host_ = world_.AddHost("h");
};

TEST_F(RelayTest, ACallFindsTheCopyAndKeepsItsIdentity) {
  MoveTo(2);
  for (const bool down : {false, true}) {
    members_[1].down = down;
    EXPECT_EQ(Call("/t/Do", "x").answers, std::vector<std::string>{"c:1 ann secret"});
  }
  EXPECT_EQ(members_[2].done.size(), 2u);
  world_.RunFor(seconds(2));
  const int frames = members_[0].frames + members_[2].frames;
  world_.RunFor(seconds(60));
  EXPECT_EQ(members_[0].frames + members_[2].frames, frames) << "an idle relay is silent";
}

TEST_F(RelayTest, ACallWaitsForItsStoreButNotForEver) {
  EXPECT_EQ(Call("/t/Do", "x", seconds(8)).end.value().code(), StatusCode::kUnavailable);
  const Client& client = Call("/t/Do", "y", seconds(3));
  Run([&] { MoveTo(0); });
  EXPECT_EQ(client.end, OkStatus());
  EXPECT_EQ(members_[0].done, std::vector<std::string>{"y"});
  EXPECT_EQ(members_[0].forwarder.calls(), 0u);
}

TEST_F(RelayTest, AStreamLosesAndRepeatsNothingWhileItsStoreMoves) {
  MoveTo(0);
  Client& client = Call("/t/Number", "0");
  Random random(1);
  for (int i = 1; i < 2000; ++i) {
    Run(
        [&, i] {
          client.call->Send(std::to_string(i));
          if (random.Below(20) == 0) MoveTo(random.Below(3));
        },
        env::microseconds(400));
  }
  Run([&] { client.call->HalfClose(); });
  EXPECT_EQ(client.end, OkStatus());
  ASSERT_EQ(client.answers.size(), 2000u);
  for (size_t i = 0; i < 2000; ++i)
    ASSERT_EQ(client.answers[i], std::to_string(i) + ":" + std::to_string(i));
}

TEST_F(RelayTest, TheEndOfALinkIsToldAgainIfThatWasRefused) {
  MoveTo(1);
  members_[0].copies = [] { return 0; };
  const Client& client = Call("/t/Do", "lost", milliseconds(10));
  members_[0].copies = [] { return 1; };
  members_[0].down = true;
  world_.RunFor(milliseconds(300));
  members_[0].down = false;
  world_.RunFor(milliseconds(600));
  EXPECT_EQ(client.end.value().code(), StatusCode::kUnavailable);
}

TEST_F(RelayTest, LostAndRepeatedFramesRunNoCallTwiceAndLeaveNoneOpen) {
  MoveTo(1);
  Random random(2);
  for (Member& member : members_)
    member.copies = [&] { return random.Below(10) == 0 ? static_cast<int>(random.Below(3)) : 1; };
  for (int i = 0; i < 500; ++i) Call("/t/Do", std::to_string(i), milliseconds(3));
  world_.RunFor(seconds(20));
  int unknown = 0;
  for (size_t i = 0; i < clients_.size(); ++i) {
    const Status end = clients_[i].end.value();
    const auto runs = std::ranges::count(members_[1].done, std::to_string(i));
    EXPECT_TRUE(end.ok() ? runs == 1 : end.outcome_unknown() && runs <= 1) << i << " " << end;
    unknown += end.ok() ? 0 : 1;
  }
  EXPECT_TRUE(unknown > 0 && unknown < 500) << unknown;
}

TEST_F(RelayTest, AClientThatDoesNotReadPausesOnlyItsStream) {
  MoveTo(1);
  Client& client = Call("/t/Number", "flood", env::Duration(0));
  client.reads = false;
  EXPECT_EQ(Call("/t/Do", "x", seconds(30)).end, OkStatus());
  EXPECT_EQ(client.answers.size(), 2u);
  client.reads = true;
  client.unread = 0;
  Run([&] { client.call->Drained(); }, seconds(1));
  EXPECT_EQ(client.answers.size(), 100u);
}

TEST_F(RelayTest, ManyStreamsThatCatchUpTakeTurns) {
  MoveTo(1);
  for (int i = 0; i < 20; ++i) Call("/t/Number", "flood", env::Duration(0)).reads = false;
  world_.RunFor(seconds(2));
  size_t unread = 0;
  for (const Client& client : clients_) unread += client.unread;
  EXPECT_LT(unread, 1'300'000u);
  Client& last = clients_.back();
  EXPECT_TRUE(last.answers.empty());
  Run(
      [&] {
        last.reads = true;
        for (size_t i = 0; i < 19; ++i) clients_[i].call.reset();
      },
      seconds(2));
  EXPECT_EQ(last.answers.size(), 100u);
}

TEST_F(RelayTest, ALargeAnswerCountsUntilItsClientHasTakenIt) {
  MoveTo(1);
  Client& client = Call("/t/Do", "hold");
  client.reads = false;
  const std::string answer = std::string(2 << 20, 'x') + "y";
  Run([&] { members_[1].held.Reply(answer); });
  Call("/t/Do", "hold");
  Run([&] { EXPECT_FALSE(members_[1].held.HasRoom(1 << 20)); });
  client.unread = 0;
  Run([&] { client.call->Drained(); });
  EXPECT_EQ(client.end, OkStatus());
  EXPECT_TRUE(client.answers.at(0) == answer);
  Run([&] { EXPECT_TRUE(members_[1].held.HasRoom(1 << 20)); });
}

TEST_F(RelayTest, AnAnswerInPiecesMayExceedTheWindow) {
  MoveTo(1);
  const Client& client = Call("/t/Do", "hold");
  const std::string half(3 << 20, 'x');
  Run([&] {
    members_[1].held.Begin(2 * half.size());
    for (int i = 0; i < 2; ++i) members_[1].held.Send(half);
  });
  EXPECT_EQ(client.end, OkStatus());
  EXPECT_TRUE(client.answers.at(0) == half + half);
}

TEST_F(RelayTest, RequestsWithoutAnAnswerDoNotUseUpTheLink) {
  MoveTo(1);
  Client& quiet = Call("/t/Number", "x");
  for (int i = 0; i < 4; ++i) Run([&] { quiet.call->Send(std::string(1 << 20, '.')); });
  EXPECT_EQ(Call("/t/Do", "x").end, OkStatus());
}

TEST_F(RelayTest, AShortRequestPassesWhenLargeOnesHaveFilledTheLink) {
  MoveTo(1);
  Client& modest = Call("/t/Number", "a");
  Client& greedy = Call("/t/Number", ".");
  Run([&] {
    for (int i = 0; i < 6; ++i) greedy.call->Send(std::string(1'000'000, '.'));
    modest.call->Send("b");
  });
  EXPECT_EQ(greedy.end.value().code(), StatusCode::kResourceExhausted);
  EXPECT_EQ(modest.answers, (std::vector<std::string>{"0:a", "1:b"}));
}

TEST_F(RelayTest, ALinkHasAsMuchForReservationsAsAServerWithTwiceItsLimit) {
  MoveTo(1);
  for (int i = 0; i < 2; ++i) Call("/t/Number", ".");
  Run([&] {
    for (http::StreamCall stream : members_[1].streams) EXPECT_TRUE(stream.Reserve(300'000));
  });
}

TEST_F(RelayTest, CallsThatAreOnlyOpenedCannotPileUp) {
  MoveTo(1);
  Client& client = clients_.emplace_back();
  Run([&] {
    const std::array<std::string, 1> metadata = {std::string(60'000, 'x')};
    const http::CallInfo info{
        .path = "/t/Number", .peer = "c:1", .metadata = metadata, .site = "a"};
    for (int i = 0; i < 100; ++i) client.call = *members_[0].server->StartLocal(info, &client);
  });
  EXPECT_EQ(client.end.value().code(), StatusCode::kResourceExhausted);
}

TEST_F(RelayTest, AnEventForManyStreamsWaitsForRoom) {
  MoveTo(1);
  for (int i = 0; i < 30; ++i) Call("/t/Number", ".");
  const std::string event(200'000, 'x');
  const std::string_view pieces[] = {event};
  const auto send = [&](http::StreamCall stream) { return stream.TrySend(pieces); };
  for (int i = 0; i < 30; ++i) Run([&] { std::erase_if(members_[1].streams, send); });
  for (const Client& client : clients_) EXPECT_TRUE(!client.end && client.answers.size() == 1);
}

TEST_F(RelayTest, ALinkOutlastsAShortRefusalOfItsFrames) {
  MoveTo(1);
  members_[0].down = true;  // only the way back
  Client& client = Call("/t/Number", "a");
  Run([&] { members_[0].down = false; }, seconds(1));
  members_[1].down = true;
  Run([&] { client.call->Send("b"); });
  Run([&] { members_[1].down = false; }, seconds(1));
  EXPECT_EQ(client.answers, (std::vector<std::string>{"0:a", "1:b"}));
  Run([&] { members_[1].down = true; }, seconds(1));
  EXPECT_EQ(client.end.value().reason(), Reason::kConnectionLost);
}

TEST_F(RelayTest, EachEndLearnsOfTheOthersEnd) {
  MoveTo(1);
  Client& gone = Call("/t/Do", "hold");
  EXPECT_TRUE(members_[1].relay.busy());
  Run([&] { gone.call.reset(); });
  EXPECT_TRUE(members_[1].held.cancelled());

  const Client& cut_off = Call("/t/Do", "hold");
  for (Member& member : members_) member.copies = [] { return 0; };
  world_.RunFor(seconds(6));
  EXPECT_EQ(cut_off.end.value().reason(), Reason::kConnectionLost);
  EXPECT_TRUE(members_[1].held.cancelled());

  for (Member& member : members_) member.copies = [] { return 1; };
  const Client& evicted = Call("/t/Do", "hold");
  Run([&] {
    EXPECT_EQ(members_[1].site.HandOver(), 1u);
    members_[1].site.Close({StatusCode::kNotFound, "removed"});
  });
  EXPECT_EQ(evicted.end, Status(StatusCode::kNotFound, "removed"));
}

// ---- The bridge

// Its calls go to the loop `home`.
struct Loop final : transport::Sender, Guide, Destination {
  Loop(env::Executor& own, http::Server& server, const env::Lane& store, Loop* main)
      : executor(own),
        home(store),
        sites(own, server,
              {std::bind_front(&CallForwarder::Unary, &forwarder),
               std::bind_front(&CallForwarder::Stream, &forwarder), nullptr},
              main != nullptr ? &main->sites : nullptr),
        bridge(own, *this, sites, *this, main != nullptr ? &main->bridge : nullptr) {
    site.HandleStream("/t/Number", [](const http::CallInfo& info, http::StreamCall call) {
      return std::make_unique<Numbering>(info, call);
    });
    site.HandleUnary("/t/Hold", [this](const http::CallInfo& info, auto, http::UnaryCall call) {
      deadline = info.deadline;
      held = call;
    });
  }
  ~Loop() override { site.Close({StatusCode::kUnavailable, "closed"}); }

  bool Send(NodeId, transport::Channel, transport::Frame) override { return false; }
  void Flush() override {}
  Started Lead(const http::CallInfo& info, Search&, http::FollowingReceiver* receiver) override {
    return home == executor.lane() ? Take(kFirstGroup, info, receiver)
                                   : bridge.StartOn(home, kFirstGroup, info, receiver);
  }
  Status Translate(const Status& error) const override { return error; }
  Started Take(GroupId, const http::CallInfo& info, http::FollowingReceiver* receiver) override {
    return site.serving() ? site.Take(info, receiver) : Started(nullptr);
  }
  void OnNote(NodeId, GroupId, std::string_view) override {}

  env::Executor& executor;
  const env::Lane& home;
  http::UnaryCall held;
  env::Time deadline;
  http::Sites sites;
  Bridge bridge;
  CallForwarder forwarder{executor, *this, {seconds(7), 1 << 20}};
  http::Site site{sites, ""};
};

class BridgeTest : public ::testing::Test {
 protected:
  BridgeTest() {
    host_.Start([this](env::sim::Process& process) {
      server_ = http::Server::Create(process.env(), Member::HttpOptions());
      loops_.emplace_back(process, *server_, home_, nullptr);
      for (env::Lane lane = 1; lane <= 2; ++lane) {
        env::SideLoop& side = *sides_.emplace_back(env::sim::SimLoops(process).NewLane(lane));
        loops_.emplace_back(side.env().executor, *server_, home_, &loops_.front());
      }
      for (const auto& side : sides_) side->Start();
      process.OnDeath([this] {
        clients_.clear();
        loops_.clear();
        server_.reset();
        sides_.clear();
      });
    });
    Run();
    MoveTo(1);
  }
  void Run(env::Duration time = milliseconds(50)) { world_.RunFor(time); }
  void Stall(env::Lane lane, env::Duration time) { host_.process()->loops()[lane]->StallFor(time); }
  void MoveTo(env::Lane lane) {
    home_ = lane;
    for (Loop& loop : loops_) loop.site.SetServing(&loop == &loops_[lane]);
    for (Loop& loop : loops_) {
      if (!loop.site.serving()) loop.site.HandOver();
    }
  }
  Client& Call(env::Lane from, std::string_view path, const std::string& message,
               env::Time deadline = env::Time::Never()) {
    Client& client = clients_.emplace_back();
    client.call = *loops_[from].sites.StartLocal(
        {.path = path, .peer = "c:1", .deadline = deadline}, &client);
    client.call->Send(message);
    return client;
  }

  env::Lane home_ = 1;
  std::vector<std::unique_ptr<env::SideLoop>> sides_;
  std::unique_ptr<http::Server> server_;
  std::deque<Loop> loops_;
  std::deque<Client> clients_;
  env::sim::World world_{7};
  env::sim::Host& host_ = world_.AddHost("h");
};

TEST_F(BridgeTest, AStreamLosesAndRepeatsNothingWhileLoopsStallAndItsSiteMoves) {
  Client& client = Call(2, "/t/Number", "0");
  Random random(1);
  for (int i = 1; i < 2000; ++i) {
    client.call->Send(std::to_string(i));
    if (random.Below(20) == 0) MoveTo(static_cast<env::Lane>(random.Below(3)));
    if (random.Below(20) == 0) Stall(static_cast<env::Lane>(random.Below(3)), milliseconds(2));
    Run(env::microseconds(400));
  }
  client.call->HalfClose();
  Run(seconds(1));
  EXPECT_EQ(client.end, OkStatus());
  ASSERT_EQ(client.answers.size(), 2000u);
  for (size_t i = 0; i < 2000; ++i)
    ASSERT_EQ(client.answers[i], std::to_string(i) + ":" + std::to_string(i));
}

TEST_F(BridgeTest, AnAnswerKeepsToThePaceOfItsClient) {
  Client& client = Call(0, "/t/Number", "flood");
  client.reads = false;
  Run(seconds(30));
  const size_t ahead = client.answers.size();
  EXPECT_TRUE(ahead > 0 && ahead <= 3) << ahead;
  client.call->Drained();  // as a link says it, although its client has taken nothing
  Run();
  EXPECT_EQ(client.answers.size(), ahead);
  client.reads = true;
  client.unread = 0;
  client.call->Drained();
  Run(seconds(1));
  EXPECT_EQ(client.answers.size(), 100u);
}

TEST_F(BridgeTest, ACallOutlastsAStuckLoopAndKeepsItsDeadline) {
  const env::Time deadline = loops_[0].executor.Now() + seconds(60);
  Stall(1, seconds(30));
  Client& client = Call(0, "/t/Hold", "", deadline);
  Run(seconds(31));
  EXPECT_FALSE(client.end.has_value());
  EXPECT_EQ(loops_[1].deadline, deadline);
  EXPECT_FALSE(loops_[1].held.cancelled());
  client.call.reset();
  Run();
  EXPECT_TRUE(loops_[1].held.cancelled());
}

TEST_F(BridgeTest, RequestsPileUpOnlyToALimitAndOnlyWhileTheLoopIsStuck) {
  const std::string request(500'000, '.');
  Client& client = Call(0, "/t/Number", request);
  const auto send = [&] {
    for (int i = 0; i < 20; ++i) {
      client.call->Send(request);
      Run();
    }
  };
  send();
  EXPECT_FALSE(client.end.has_value());
  Stall(1, seconds(30));
  send();
  EXPECT_EQ(client.end.value().code(), StatusCode::kResourceExhausted);
}

TEST_F(BridgeTest, PlainHttpIsAnsweredWholeOrInPieces) {
  loops_[1].site.HandleHttp("/", [](const http::HttpRequest& request, http::HttpCall call) {
    if (request.path == "/whole") return call.Reply(201, "a/b", std::string(request.body));
    call.Begin(200, "c/d");
    call.Send(std::string(request.query));
    request.path == "/broken" ? call.Break() : call.End();
  });
  http::Method pass;
  pass.unary = [this](const http::CallInfo& info, std::string_view, http::UnaryCall call) {
    http::HttpRequest request;
    request.path = info.path;
    request.query = "q";
    request.body = "body";
    loops_[0].bridge.ServeOn(1, request, http::HttpCall(call.ref()));
  };
  const auto ask = [&](const char* path) -> const Client& {
    Client& client = clients_.emplace_back();
    pass.stats.path = path;
    client.call = http::LocalSession::Start(loops_[0].executor, server_->options(), pass,
                                            {.path = path, .peer = "c:1"}, &client);
    client.call->Send("");
    Run();
    client.call.reset();
    return client;
  };
  const std::vector<std::string> whole = {http::HttpHead{201, "a/b", "body"}.Encode()};
  EXPECT_EQ(ask("/whole").answers, whole);
  const std::vector<std::string> pieces = {http::HttpHead{200, "c/d"}.Encode(), "q"};
  for (const char* path : {"/pieces", "/broken"}) {
    const Client& client = ask(path);
    EXPECT_EQ(client.answers, pieces);
    EXPECT_EQ(client.end.value().ok(), path == std::string_view("/pieces"));
  }
}

}  // namespace cairn::relay::relay_test
