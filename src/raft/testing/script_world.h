// ScriptWorld: the commands of the scripts in src/raft/testdata. They run on a Cluster that an
// Oracle watches. Nodes are 1, 2, ...
//
//   cluster N [option=value]..     N voters (or "N+L": and L learners) with empty logs; options of
//                                  Config by name. An input line gives node I a log with entries of
//                                  these terms:
//     I: terms=1,1,2 [term= vote= commit= applied=]
//                                  The option witness=I makes node I a witness.
//   reset                          the last cluster again from its start
//   join I [witness]               a node that knows no configuration
//   change I add=N learner=N witness=N remove=N .. [stay-joint] | leave I | undo I
//   transfer I N (0: to the best) | stall I | unstall I
//   restrict I [no-lead] [lost=N]  what damage forbids I
//   campaign I | propose I value.. | propose I count=N size=B | read I id | tick I [n]
//   ready I                        takes I's Readys; messages stay in the network
//   write I [n]                    I's n oldest writes (default: all) become durable
//   fetch I                        answers I's LogReads
//   deliver|drop|double F>T [Kind] [all]     the first message (or all) from F to T of that kind
//   run                            everything, to a fixed point
//   elapse n                       n times: tick all nodes (and their lease clocks), run
//   cut F>T.. | partition 1 2 / 3 | heal | hold-disk I | release-disk I
//   hold-snapshots | release-snapshots | offer I | fetched I | fetch-failed I
//   clock I n                      sets I's lease clock to n (initially 0)
//   crash I [writes kept] | forget I (while it is down: loses all data) | flush I
//   compact I upto
//   restart I [option=value]..     from now on with these options instead of the common ones
//   status | conf | peers I | logs | network | trace all|messages|roles|none
//
// The output lists in order what is sent, applied and answered, and role changes. `messages` omits
// what is applied; `roles` also omits what is sent.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "src/raft/testing/cluster.h"
#include "src/raft/testing/oracle.h"
#include "src/raft/testing/script.h"

namespace cairn::raft::testing {

class ScriptWorld {
 public:
  std::string Handle(const Command& c);

 private:
  enum class Trace { kAll, kMessages, kRoles, kNone };

  void Start(const Command& c);
  void AddFromLine(NodeId id, const std::string& line);
  void SetOption(Config& config, const std::string& option);
  void Do(const Command& c);
  bool DoOnNode(const Command& c);
  void DoPropose(NodeId id, const Command& c);
  bool DoOnMembers(NodeId id, const Command& c);
  void DoOnNetwork(const Command& c);
  void Partition(const std::vector<std::string>& args);
  void Elapse(int ticks);
  void PrintStatus();
  void PrintConf();
  void PrintPeers(NodeId id);
  void PrintLogs();
  void PrintResult(const Result<EntryId>& r);
  void Print(const std::string& line) { out_ += line + "\n"; }

  Command cluster_command_;
  Trace trace_ = Trace::kAll;
  std::unique_ptr<Cluster> cluster_;
  std::unique_ptr<Oracle> oracle_;
  std::string out_;
};

}  // namespace cairn::raft::testing
