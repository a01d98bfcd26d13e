// A program of the release 4696c9e3 that uses what it added to the replica and to its state machine.
// It must compile and run with every later release. Never change it.
#include "src/base/check.h"
#include "src/replication/replica/replica.h"

struct Batching : cairn::replica::StateMachine {
  bool MayBatch(std::string_view command) const override { return command.empty(); }
  void BeginBatch() override {}
  void EndBatch(cairn::raft::EntryId /*id*/) override {}
};

bool IsFull(const cairn::replica::Replica& replica) { return replica.DisksAreFull(); }

int main() {
  cairn::replica::Options options;
  options.disks_are_full = [] { return true; };
  CHECK(options.disks_are_full());
  return 0;
}
