#include "src/services/s3/wiring/objects_command.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "proto/cairn/objects.pb.h"
#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/real_env.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/locks.h"
#include "src/services/common/client/from_file.h"
#include "src/services/common/client/options.h"
#include "src/services/common/config/values.h"
#include "src/services/common/saved_cluster.h"
#include "src/services/s3/config/s3_flags.h"
#include "src/services/s3/link/append_command.h"
#include "src/services/s3/link/gateway_link.h"
#include "src/services/s3/protocol/names.h"
#include "src/services/s3/wiring/data_node_command.h"
#include "src/services/s3/wiring/disk_command.h"
#include "src/services/s3/wiring/key_command.h"
#include "src/services/s3/wiring/master_key.h"
#include "src/services/s3/wiring/restore_command.h"
#include "src/services/s3/wiring/token_command.h"
#include "src/services/s3/wiring/webhook_command.h"

namespace cairn::s3 {
namespace {

Printed ListBuckets(RootClient& cluster, const Invocation& call) {
  catalogpb::Read read;
  read.set_list_buckets(true);
  const auto reply =
      ParsedReply<catalogpb::ReadReply>(cluster.Ask(calls::kRead, read.SerializeAsString()));
  if (!reply.ok()) return reply.status();
  std::vector<std::string> columns{"BUCKET", "ACCOUNT", "CREATED", "OBJECTS", "DATA", "QUOTA"};
  const bool with_state =
      call.On("json") || std::ranges::any_of(reply->buckets(), objects::IsFilling);
  if (with_state) columns.emplace_back("STATE");
  client::Listing buckets(std::move(columns));
  for (const catalogpb::Bucket& bucket : reply->buckets()) {
    if (!IsChosen(call, 0, bucket.name())) continue;
    std::vector<client::Listing::Cell> cells{
        bucket.name(),
        bucket.account(),
        DayOf(bucket.created()),
        client::CountCell(bucket.objects()),
        client::SizeCell(bucket.bytes() + bucket.upload_bytes()),
        client::QuotaCell(bucket.quota())};
    const char* filling = bucket.restore().running() ? "restoring" : "importing";
    if (with_state) cells.emplace_back(objects::IsFilling(bucket) ? filling : "ok");
    buckets.Add(cells);
  }
  return ShowChosen(call, buckets.objects(), buckets.Table());
}

// A bucket belongs to a key's account, so this is a client of S3.
Result<int> MakeOrRemoveBucket(const Invocation& call) {
  const std::string& name = call.operands.front();
  if (const MaybeError error = CheckBucketName(name))
    return Invalid(Quoted(name) + ": " + error->message);
  const bool makes = call.Is("create");
  const std::string question = "Remove the empty bucket " + name + ", with its open uploads?";
  if (Status s = makes ? OkStatus() : client::ConfirmAlways(call, question); !s.ok())
    return client::Failed(s);
  env::posix::RealEnv real;
  const auto link =
      GatewayLink::Make(real.env(), client::EnvironmentOf(call),
                        {.run_turn = [&real](env::Duration wait) { real.loop().RunTurn(wait); },
                         .gives_up = [] { return false; },
                         .note = [](const std::string& text) { frontend::Complain(text, 0); },
                         .endpoints = Join(call.All("endpoint-url"), ",")});
  const Status done =
      link.ok() ? (*link)->Call({makes ? "PUT" : "DELETE", "/" + name}).status() : link.status();
  if (!done.ok()) return client::Failed(done);
  return client::Finish((makes ? "made the bucket " : "removed the bucket ") + name + "\n");
}

Printed SetBucketQuota(RootClient& cluster, const Invocation& call) {
  const std::string &bucket = call.operands[0], &size = call.operands[1];
  const std::optional<int64_t> bytes = config::ParseSize(size);
  if (!bytes && size != "none")
    return Invalid(Quoted(size) + " is not a quota; give a size such as 500MB or 8GiB, or none");
  catalogpb::Write write;
  write.set_bucket(bucket);
  write.set_set_quota(static_cast<uint64_t>(bytes.value_or(0)));
  const std::string unknown = "there is no bucket " + Quoted(bucket) + "; see `cairn bucket ls`";
  const Status set = WriteAsOperator(
      cluster, write, {{catalogpb::NO_SUCH_BUCKET, unknown}, {catalogpb::MALFORMED, unknown}});
  if (!set.ok()) return set;
  return "set the quota of " + bucket + "\n";
}

Printed ResumeFreeing(RootClient& cluster, const Invocation&) {
  const auto before = Change<cairnpb::Objects>(cluster, calls::kResume, "");
  if (!before.ok()) return before.status();
  return std::string(before->frozen() ? "the bytes of deleted objects are freed again\n"
                                      : "the bytes of deleted objects were being freed already\n");
}

Printed ReleaseHolds(RootClient& cluster, const Invocation& call) {
  const Status agreed = client::Confirm(call, "Free the deleted bytes that older backups need?");
  if (!agreed.ok()) return agreed;
  if (const auto done = cluster.Ask(calls::kRelease, ""); !done.ok()) return done.status();
  return std::string(
      "no backup holds the bytes of deleted objects and files now; make a new backup\n");
}

Printed RotateMasterKey(RootClient& cluster, const Invocation&) {
  return cluster.Ask(kRotateKeyCall, "");
}

Printed DisarmFiles(RootClient& cluster, const Invocation&) {
  if (const auto done = cluster.Ask(calls::kDisarm, ""); !done.ok()) return done.status();
  return std::string("the store `files` has no alarm now\n");
}

Result<int> CreateBucket(const Invocation& call) {
  if (!call.Has("from") && !call.Has("repository")) {
    for (const Invocation::Given& flag : call.flags) {
      if (flag.name == "endpoint-url" || flag.name == "client-file") continue;
      return Invalid("--" + std::string(flag.name) +
                     " needs --from or --repository; an empty bucket is made at --endpoint-url");
    }
    return MakeOrRemoveBucket(call);
  }
  if (call.Has("endpoint-url"))
    return Invalid("a backup goes to the members' --endpoints; leave out --endpoint-url");
  if (const MaybeError error = CheckBucketName(call.operands[0]))
    return Invalid(Quoted(call.operands[0]) + ": " + error->message);
  const Status named =
      call.Has("account") ? CheckOwnName("--account", call.Get("account")) : OkStatus();
  return named.ok() ? AsRoot<RestoreBucket>(call) : named;
}

constexpr frontend::Flag kLastCopyFlag = {
    "force", "", "even if the disk may have the last replica of some data"};
constexpr frontend::Flag kEndpointUrlFlag = {
    "endpoint-url", "URLS",
    "S3's gateways, with commas; default: AWS_ENDPOINT_URL, or the client file's"};

frontend::Command BucketCommand() {
  return {
      "bucket",
      frontend::Task::kObjects,
      "S3's buckets and their quotas",
      R"(`create` and `rm` are clients of S3, and need the variables that `cairn key create`
prints. With authentication on, the others need the role root of the default store. So does `create`
from a backup, which needs no key. See docs/operating/objects.md.)",
      {{"create", "NAME", "make a bucket in the key's account, or from a backup", CreateBucket},
       {"ls", "", "list the buckets of all accounts", AsRoot<ListBuckets>},
       {"status", "NAME", "show one bucket", AsRoot<ListBuckets>},
       {"quota", "NAME SIZE", "set the quota, such as 500MB or 8GiB, or none",
        AsRoot<SetBucketQuota>},
       {"unlock", "NAME", "abort its restore, and keep the objects restored so far",
        AsRoot<UnlockBucket>},
       {"rm", "NAME", "remove an empty bucket, with its open uploads", MakeOrRemoveBucket}},
      {{"create rm", {kEndpointUrlFlag}},
       {"create",
        {{"from", "FILE", "fill it from a file of this cluster's `cairn backup`"},
         {"from-bucket", "NAME", "the bucket to take from the backup; default: the new one's name"},
         frontend::kSavedMasterKeyFlag,
         {"allow-plain", "", "restore encrypted bytes into a cluster without a master key"},
         {"prefix", "TEXT", "restore only the keys with this prefix"},
         {"account", "NAME", "who owns it; default: the account in the backup"}}},
       frontend::RepositoryFlags("create"),
       {"ls status", {client::kJsonFlag}},
       {"unlock rm", {{"yes", "", "do not ask; scripts need this"}}},
       client::ConnectionFlags("create ls status quota unlock")},
      "cairn bucket quota photos 100GiB"};
}

frontend::Command DiskCommand() {
  return {"disk",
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
             {"fewer-copies", "", "drain even if too few machines remain for all replicas"}}},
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
       {"retire-old-tokens", "", "revoke all tokens of release 0.3.0", AsRoot<RetireOldTokens>}},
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

frontend::Command ObjectsCommand() {
  return {
      "objects",
      frontend::Task::kObjects,
      "check objects, append to one, or go on after a restore",
      R"(`append` is a client of S3, and needs the variables that `cairn key create` prints; see
docs/using/s3.md. With authentication on, the others need the role root of the default store. See
docs/operating/objects.md and disks.md.)",
      {{"check", "", "read all replicas; fail if an object has lost bytes", AsRoot<CheckObjects>},
       {"coding", "[SCHEME]", "show erasure coding, or set it: auto, off, or 4+2, say",
        AsRoot<ShowOrSetCoding>},
       {"drop-lost", "", "delete the objects and files that have lost bytes", AsRoot<DropLost>},
       {"append", "s3://BUCKET/KEY", "append each line of stdin exactly once", AppendLines},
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
      "tail -F app.log | cairn objects append s3://logs/app"};
}

}  // namespace

std::vector<frontend::Command> ObjectsCommands(std::vector<OwnPath> own_paths) {
  return {KeyCommand(),    BucketCommand(), WebhookCommand(),
          DiskCommand(),   NodeCommand(),   DataNodeCommand(std::move(own_paths)),
          ObjectsCommand()};
}

}  // namespace cairn::s3
