#include <absl/strings/numbers.h>

#include <string>

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/monitor/objects.h"
#include "src/objects/ledger/stripes.h"
#include "src/operations/disks/calls.h"
#include "src/operations/disks/disk_command.h"
#include "src/operations/disks/service.h"
#include "src/operations/disks/token_command.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/config/values.h"

namespace cairn::objects {
namespace {

Result<pb::Coding> CodingOf(const Invocation& call) {
  const std::string& text = call.operands[0];
  Scheme scheme;
  const size_t plus = text.find('+');
  const bool is_scheme = plus != std::string::npos &&
                         absl::SimpleAtoi(text.substr(0, plus), &scheme.data) &&
                         absl::SimpleAtoi(text.substr(plus + 1), &scheme.parity) && scheme.coded();
  if (!is_scheme && text != "auto" && text != "off") {
    return Invalid(Quoted(text) +
                   " is no scheme; give auto, off, or K+M such as 4+2, with K from 2 to 12, and M "
                   "from 1 to 4 and at most K");
  }
  pb::Coding coding = UsualCoding();
  coding.set_on(text != "off");
  coding.set_scheme(scheme.code());
  coding.set_copies_first(call.Has("copies-first"));
  if (!call.Has("after")) return coding;
  const auto after = config::ParseDuration(call.Get("after"));
  if (!after || after->count() < 0) return Invalid("--after needs a time such as 0s, 30m or 24h");
  coding.set_after_ms(static_cast<uint64_t>(*after / env::milliseconds(1)));
  return coding;
}

Printed ShowOrSetCoding(RootClient& cluster, const Invocation& call) {
  if (!call.operands.empty()) {
    const Result<pb::Coding> coding = CodingOf(call);
    if (!coding.ok()) return coding.status();
    // Ask would also repeat a refusal until the command's time is over.
    if (const auto found = cluster.Ask(calls::kFigures); !found.ok()) return found.status();
    Status set = cluster.Tell(calls::kCoding, *coding).status();
    if (set.code() == StatusCode::kUnavailable) set = cluster.Ask(calls::kCoding, *coding).status();
    if (!set.ok()) return set;
  } else if (call.Has("after") || call.Has("copies-first")) {
    return Invalid(std::string(call.Has("after") ? "--after" : "--copies-first") +
                   " needs a scheme, such as auto");
  }
  const Result<cairnpb::Objects> figures = cluster.Ask(calls::kFigures);
  if (!figures.ok()) return figures.status();
  return monitor::CodingLine(*figures) + "\n";
}

Printed ResumeFreeing(RootClient& cluster, const Invocation&) {
  const auto before = Change(cluster, calls::kResume, {});
  if (!before.ok()) return before.status();
  return std::string(before->frozen() ? "the bytes of deleted objects are freed again\n"
                                      : "the bytes of deleted objects were being freed already\n");
}

Printed ReleaseHolds(RootClient& cluster, const Invocation& call) {
  const Status agreed = client::Confirm(call, "Free the deleted bytes that older backups need?");
  if (!agreed.ok()) return agreed;
  if (const auto done = cluster.Ask(calls::kRelease); !done.ok()) return done.status();
  return std::string(
      "no backup holds the bytes of deleted objects and files now; make a new backup\n");
}

Printed RotateMasterKey(RootClient& cluster, const Invocation&) {
  return cluster.Ask(calls::kRotateKey);
}

Printed DisarmFiles(RootClient& cluster, const Invocation&) {
  if (const auto done = cluster.Ask(calls::kDisarm); !done.ok()) return done.status();
  return std::string("the store `files` has no alarm now\n");
}

constexpr frontend::Flag kLastCopyFlag = {
    "force", "", "even if the disk may have the last replica of some data"};

}  // namespace

frontend::Command DiskCommand() {
  return {
      "disk",
      frontend::Task::kObjects,
      "the disks for objects and files",
      R"(To add a disk, give --disk to `cairn server` or `cairn data-node`. With
authentication on, this needs the role root of the default store. See docs/operating/disks.md.)",
      {{"ls", "", "list all disks", AsRoot<ListDisks>},
       {"status", "NODE [PATH]", "show one disk, or all of a machine", AsRoot<ListDisks>},
       {"drain", "NODE [PATH]", "move the disks' replicas to other disks, and wait",
        AsRoot<DrainDisks>},
       {"rm", "NODE PATH", "forget a disk that does not answer", AsRoot<RemoveDisks>}},
      {{"ls status", {client::kJsonFlag}},
       {"drain",
        {{"no-wait", "", "start the drain, and return"},
         {"cancel", "", "use the disks again, and forget faults and clones"},
         {"fewer-copies", "", "drain even if too few disks or machines remain for all replicas"}}},
       {"rm", {client::kYesFlag, kLastCopyFlag}},
       client::ConnectionFlags()},
      "cairn disk drain m2 /mnt/disk1"};
}

frontend::Command NodeCommand() {
  return {
      "node",
      frontend::Task::kObjects,
      "machines with disks, and tokens for data nodes and workers",
      R"(With authentication on, this needs the role root of the default store. See
docs/operating/tokens.md and disks.md.

Each token has its own secret, and opens only what its kind of process needs.)",
      {{"create|add", "NAME", "write a token for a data node or a worker", AsRoot<AddNode>},
       {"ls", "", "list the machines with disks, and their data ports", AsRoot<ListNodes>},
       {"status", "NAME", "show one machine", AsRoot<ListNodes>},
       {"rm", "NAME", "revoke a stopped node's tokens, and forget its disks", AsRoot<RemoveNode>},
       {"tokens", "", "list the tokens", AsRoot<ListTokens>},
       {"revoke", "NAME [ID]", "revoke a node's tokens, or one of them; its disks stay",
        AsRoot<RevokeTokens>},
       {"replace-secret", "", "make later tokens from a new secret, as after the theft of a backup",
        AsRoot<ReplaceSecret>},
       {"retire-old-tokens", "", "say how to replace tokens of release 0.3.0",
        AsRoot<RetireOldTokens>}},
      {{"create",
        {{"token", "FILE", "a new file for the token; default: NAME.token"},
         {"for", "KIND",
          "data-node, worker or gateway; default: whichever of the first two uses it first"}}},
       {"ls status tokens", {client::kJsonFlag}},
       {"rm revoke retire-old-tokens",
        {{"yes", "", "do not ask; scripts need this, except for rm"}}},
       {"rm retire-old-tokens",
        {{"force", "", "even if that loses disks which may have the last replica of some data"}}},
       client::ConnectionFlags()},
      "cairn node create d1 --token=d1.token"};
}

frontend::Command ObjectsCommand(Result<int> (*append)(const Invocation&)) {
  return {
      "objects",
      frontend::Task::kObjects,
      "check objects, append to one, or go on after a restore",
      R"(`append` is a client of S3, and needs the variables that `cairn key create` prints; see
docs/using/s3.md. With authentication on, the others need the role root of the default store. See
docs/operating/objects.md and disks.md.)",
      {{"check", "", "read all replicas; fail if bytes are lost, or a disk is away", CheckObjects},
       {"coding", "[SCHEME]", "show erasure coding, or set it: auto, off, or 4+2, say",
        AsRoot<ShowOrSetCoding>},
       {"drop-lost", "", "delete the objects and files that have lost bytes", AsRoot<DropLost>},
       {"append", "s3://BUCKET/KEY", "append each line of stdin exactly once", append},
       {"rotate-key", "", "change to the last key in the members' --master-key-file",
        AsRoot<RotateMasterKey>},
       {"resume", "", "resume garbage collection after a restore or a recovery",
        AsRoot<ResumeFreeing>},
       {"release", "", "free the deleted bytes that backups hold; backup files then lack them",
        AsRoot<ReleaseHolds>},
       {"disarm", "", "clear the alarms of the store `files`", AsRoot<DisarmFiles>}},
      {{"check",
        {{"quick", "", "read only the end of replicas that are not known to be damaged"},
         {"delete-orphans", "", "delete files on the disks that no metadata refers to"}}},
       {"coding",
        {{"after", "DURATION",
          "how long new data stays replicated before it is erasure-coded; default: 1h"},
         {"copies-first", "",
          "let large uploads wait too, instead of coding them as they arrive"}}},
       {"drop-lost", {{"dry-run", "", "list them, and delete nothing"}}},
       {"append", {kEndpointUrlFlag}},
       {"drop-lost release", {{"yes", "", "do not ask; scripts need this for drop-lost"}}},
       client::ConnectionFlags("check coding drop-lost rotate-key resume release disarm")},
      "tail -F app.log | cairn objects append s3://logs/app",
      "0 if it is done. 1 if not; the message says why. 2 if the command line is wrong. 3 if "
      "`check` "
      "has found no loss, but could not read every copy."};
}

}  // namespace cairn::objects
