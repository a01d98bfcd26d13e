#include "src/services/primary/pair/passing.h"

#include <gtest/gtest.h>

#include <optional>
#include <vector>

#include "src/env/sim/process.h"
#include "src/net/http/client_end.h"
#include "src/net/http/server.h"

namespace cairn::primary::passing_test {
namespace {

TEST(Passer, ThePrimaryLearnsThatAClientHasLeft) {
  env::sim::World world(1);
  env::sim::Process& primary = world.AddHost("p").Start([](env::sim::Process&) {});
  env::sim::Process& backup = world.AddHost("b").Start([](env::sim::Process&) {});
  const auto soon = [&](absl::FunctionRef<bool()> done) {
    return world.RunUntil(world.now() + env::milliseconds(500), done);
  };

  const std::unique_ptr<http::Server> server = http::Server::Create(primary.env(), {});
  std::vector<http::UnaryCall> held;
  server->HandleUnary(kProbePath,
                      [](const http::CallInfo&, std::string_view, http::UnaryCall call) {
                        call.Reply(codec::Encode(Reply{Outcome::kAnswered}));
                      });
  server->HandleUnary(kPassPath, [&](const http::CallInfo&, std::string_view,
                                     http::UnaryCall call) { held.push_back(call); });
  ASSERT_TRUE(server->Listen({"p:7000"}).ok());

  const PairOptions options;
  std::optional<Passer> passer;
  Requests requests(backup, options, [&] { passer->Serve(); });
  passer.emplace(backup.env(), options, requests, Holder{.revision = 1, .url = "http://p:7000"});
  bool left = false;
  std::vector<Outcome> outcomes;
  const auto done = [&](const Reply& reply) { outcomes.push_back(reply.outcome); };
  backup.Post([&] {
    requests.Add({.key = "key", .done = done, .client_may_have_left = [&] { return left; }});
    requests.Add({.done = done, .client_may_have_left = [] { return false; }});
  });
  ASSERT_TRUE(soon([&] { return held.size() == 2; }));

  left = true;
  EXPECT_TRUE(soon([&] { return http::ClientMayHaveLeft(held[0].ref()); }));
  primary.Post([&] { held[1].Reply(codec::Encode(Reply{Outcome::kAnswered})); });
  EXPECT_TRUE(soon([&] { return outcomes.size() == 2; }));
  EXPECT_EQ(outcomes, (std::vector{Outcome::kUnknown, Outcome::kAnswered}));
}

}  // namespace
}  // namespace cairn::primary::passing_test
