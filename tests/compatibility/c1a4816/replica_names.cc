// A program of the release c1a4816 that fills the replica's options in each way. It compiles with
// that release, and must compile and run with every later one. Never change it.
#include <string_view>

#include "src/base/check.h"
#include "src/replica/replica.h"

namespace {

using cairn::NodeId;
using cairn::replica::Options;
using cairn::replica::Settings;
namespace env = cairn::env;

void Tune(Settings& settings) { settings.busy_rate = 9; }

[[maybe_unused]] void Listen(cairn::replica::Replica& replica) {
  replica.SetDelayedQueryObserver([](cairn::Term, std::string_view) {});
}

}  // namespace

int main() {
  const Settings settings{.heartbeat_interval = env::milliseconds(5),
                          .disk_stall_after = env::seconds(1),
                          .witness_after = {},
                          .max_pending_commands = 4,
                          .raft = {},
                          .busy_rate = 2};
  Options copied{settings};
  CHECK(copied.busy_rate == 2 && !copied.witness_after);
  Tune(copied);
  CHECK(copied.busy_rate == 9);

  const Options listed{settings, NodeId(3), cairn::kFirstGroup};
  CHECK(listed.self == NodeId(3) && listed.max_pending_commands == 4 && listed.busy_rate == 2);
  const Options nested{{.leader_leases = true}, NodeId(4)};
  CHECK(nested.self == NodeId(4) && nested.leader_leases);

  const Options named{
      .self = NodeId(5), .conf = {}, .neighbours = nullptr, .refusal = {}, .plea = 1};
  const Settings& part = named;
  CHECK(named.self == NodeId(5) && part.election_timeout == env::seconds(1));
  return 0;
}
