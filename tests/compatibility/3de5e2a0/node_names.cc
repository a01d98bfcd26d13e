// A program of the release 3de5e2a0 that uses the names of cairn/node.h and cairn/tls.h. It must
// compile and run with every later release. Never change it.
//
// Usage: node_names FOLDER
#include <cairn/node.h>
#include <cairn/tls.h>

#include <chrono>
#include <cstdlib>
#include <future>
#include <iostream>
#include <string>
#include <string_view>

namespace {

using cairn::Outcome;
using cairn::Reply;

void Expect(bool holds, const std::string& what) {
  if (holds) return;
  std::cerr << "wrong: " << what << "\n";
  std::exit(1);
}

std::string ValueOf(const Reply& reply) {
  Expect(reply.ok() && reply.outcome == Outcome::kOk, reply.error);
  return reply.value;
}

struct Text final : cairn::StreamingStateMachine {
  std::string Apply(uint64_t /*index*/, std::string_view command) override {
    return text += command;
  }
  Saver Freeze() override {
    return [frozen = text](std::ostream& to) { to << frozen; };
  }
  void Load(std::istream& from) override { from >> text; }

  std::string text;
};

void Call(cairn::Node& node, const Text& state) {
  cairn::CallOptions once{.timeout = std::chrono::minutes(3), .client = 0, .number = 1};
  ValueOf(node.NewClient(&once.client));
  Expect(ValueOf(node.Propose(once, "a")) == "a", "a command");
  Expect(ValueOf(node.Propose("b")) == "ab", "a command without options");

  const cairn::Node::Reader reader = [&] { return state.text; };
  Expect(ValueOf(node.Read({}, reader)) == "ab" && ValueOf(node.ReadStale(reader)) == "ab",
         "reads");
  std::promise<Reply> repeated, read;
  const cairn::Node::Done done = [&](const Reply& reply) { repeated.set_value(reply); };
  ValueOf(node.Propose(once, "a", done));
  ValueOf(node.Read({}, reader, [&](const Reply& reply) { read.set_value(reply); }));
  Expect(ValueOf(repeated.get_future().get()) == "a", "a repeated command");
  Expect(ValueOf(read.get_future().get()) == "ab", "a read that does not wait");
  ValueOf(node.TakeSnapshot());
}

void ChangeMembers(cairn::Node& node, const std::string& folder) {
  ValueOf(node.AddLearner(2, "unix:" + folder + "/absent"));
  ValueOf(node.ChangeAddress(2, "unix:" + folder + "/moved"));
  const cairn::NodeInfo info = node.Info();
  const cairn::MemberInfo& member = info.members.at(1);
  Expect(member.id == 2 && member.address.ends_with("/moved") && !member.voter, "the learner");
  const cairn::FollowerInfo& follower = info.followers.at(0);
  Expect(follower.id == 2 && follower.match_index == 0 && follower.lag > 0 && !follower.connected,
         "the follower");
  [[maybe_unused]] const bool cut = follower.needs_snapshot;
  Expect(info.leader == 1 && info.voting && info.health.ok() && info.snapshot_index > 0,
         "the node");
  Expect(node.TransferLeadership(2).outcome == Outcome::kRefused, "a transfer to a learner");
  ValueOf(node.Remove(2));
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  const std::string folder = argv[1];
  cairn::NodeOptions options{.id = 1,
                             .directory = folder + "/data",
                             .members = {{1, "unix:" + folder + "/socket"}},
                             .request_timeout = std::chrono::minutes(3),
                             .tls = nullptr};
  Text first, second;
  {
    cairn::Node node;
    ValueOf(node.Start(options, first));
    Call(node, first);
    ChangeMembers(node, folder);
  }
  cairn::Node node;
  ValueOf(node.Start(options, second));
  Expect(ValueOf(node.Read([&] { return second.text; })) == "ab", "the loaded state");
  node.Stop();

  const cairn::TlsFiles absent{.cert_file = folder + "/a", .key_file = "b", .trusted_ca_file = "c"};
  options.tls = cairn::MakeTls(absent);
  Text third;
  Expect(cairn::Node().Start(options, third).outcome == Outcome::kInvalid, "absent certificates");
  return 0;
}
