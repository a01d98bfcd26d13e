#include "src/services/s3/wiring/objects_command.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>
#include <absl/time/time.h>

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
#include "src/services/common/client/options.h"
#include "src/services/common/config/values.h"
#include "src/services/common/saved_cluster.h"
#include "src/services/s3/config/s3_flags.h"
#include "src/services/s3/link/append_command.h"
#include "src/services/s3/link/gateway_link.h"
#include "src/services/s3/protocol/names.h"
#include "src/services/s3/wiring/data_node_command.h"
#include "src/services/s3/wiring/disk_command.h"
#include "src/services/s3/wiring/master_key.h"
#include "src/services/s3/wiring/restore_command.h"
#include "src/services/s3/wiring/token_command.h"
#include "src/services/s3/wiring/webhook_command.h"

namespace cairn::s3 {
namespace {

// `refusals` explain the outcomes that the write can have.
Status WriteAsOperator(RootClient& cluster, const catalogpb::Write& write,
                       const std::map<catalogpb::Outcome, std::string>& refusals) {
  const auto reply =
      Change<catalogpb::WriteReply>(cluster, calls::kWrite, write.SerializeAsString());
  if (!reply.ok() || reply->outcome() == catalogpb::OK) return reply.status();
  const auto known = refusals.find(reply->outcome());
  return {StatusCode::kFailedPrecondition,
          known != refusals.end() ? known->second
                                  : "it is refused: " + catalogpb::Outcome_Name(reply->outcome())};
}

// The size of `letters` divides 256, so all are equally likely.
std::string DrawText(env::Executor& executor, size_t length, std::string_view letters) {
  std::string text(length, '\0');
  executor.FillSecret(text);
  for (char& c : text) c = letters[static_cast<uint8_t>(c) % letters.size()];
  return text;
}

Status CheckOwnName(const char* what, const std::string& name) {
  if (!name.empty() && name.size() <= objects::kMaxNameBytes && monitor::Printable(name) == name)
    return OkStatus();
  return Invalid(std::string(what) + " must be printable, and have 1 to " +
                 std::to_string(objects::kMaxNameBytes) + " bytes");
}

// An empty list must not pass for no limit: it may come from a variable that is not set.
Status ReadGrants(const Invocation& call, catalogpb::AccessKey* key) {
  const std::string buckets = Join(call.All("buckets"), ","),
                    prefixes = Join(call.All("prefixes"), ",");
  if (buckets.empty()) return prefixes.empty() ? OkStatus() : Invalid("--prefixes needs --buckets");
  const std::vector<std::string_view> parts =
      prefixes.empty() ? std::vector<std::string_view>{""} : SplitList(prefixes);
  for (const std::string_view bucket : SplitList(buckets)) {
    if (bucket.find_first_of("/*:") != std::string_view::npos)
      return Invalid(Quoted(bucket) + " is not a bucket's name; limit the keys with --prefixes");
    for (const std::string_view prefix : parts) {
      catalogpb::Grant& grant = *key->add_grants();
      grant.set_bucket(std::string(bucket));
      grant.set_prefix(std::string(prefix));
    }
  }
  if (!key->grants().empty() && key->grants_size() <= objects::kMaxGrants) return OkStatus();
  return Invalid("--buckets and --prefixes must make 1 to " + std::to_string(objects::kMaxGrants) +
                 " pairs");
}

Status ChooseIdAndSecret(const Invocation& call, catalogpb::AccessKey* key) {
  // Neither needs quotes in a shell, or escapes in a URL.
  env::posix::RealEnv real;
  key->set_id(DrawText(real.loop(), 20, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"));
  key->set_secret(DrawText(real.loop(), 40, "abcdefghijklmnopqrstuvwxyz234567"));
  const std::string id = call.Get("id"), path = call.Get("secret-file");
  key->set_chosen(!id.empty() || !path.empty());
  if (!id.empty()) key->set_id(id);
  if (!path.empty()) {
    const Result<std::string> secret = client::ReadPassword(path);
    if (!secret.ok()) return Invalid("--secret-file: " + secret.status().message());
    key->set_secret(*secret);
  }
  return config::CheckChosenKey(key->id(), key->secret());
}

std::string SecretForShell(const std::string& secret) {
  if (std::ranges::all_of(secret, [](char c) { return absl::ascii_isalnum(c); })) return secret;
  return "'" + absl::StrReplaceAll(secret, {{"'", "'\\''"}}) + "'";
}

std::string PowersOf(const catalogpb::AccessKey& key) {
  if (!key.user().empty() && key.user_id() == 0) return "nothing";
  return std::string(key.read_only() ? "read" : "write") + (key.jobs() ? ",jobs" : "") +
         (key.keep_versions() ? ",keep-versions" : "");
}

Printed AddKey(RootClient& cluster, const Invocation& call) {
  catalogpb::AccessKey key;
  key.set_name(call.operands[0]);
  key.set_account(call.Get("account"));
  key.set_read_only(call.On("read-only"));
  key.set_jobs(call.On("jobs"));
  key.set_keep_versions(call.On("keep-versions"));
  key.set_user(call.Get("for"));
  for (const Status& s :
       {CheckOwnName("the name", key.name()), CheckOwnName("--account", key.account()),
        ReadGrants(call, &key), ChooseIdAndSecret(call, &key)}) {
    if (!s.ok()) return s;
  }
  catalogpb::Write write;
  *write.mutable_add_access_key() = key;
  if (objects::NeedsFifthFormat(write))
    write.set_allocated_fifth_key(write.release_add_access_key());
  const Status added = WriteAsOperator(
      cluster, write,
      {{catalogpb::ALREADY_EXISTS,
        "the key " + Quoted(key.name()) +
            " exists already, or its id does; choose another, or remove it first"},
       {catalogpb::NO_SUCH_USER, "--for needs a closed cluster with the user " +
                                     Quoted(key.user()) + "; see `cairn user ls`"},
       {catalogpb::MALFORMED, "a bucket's name or a prefix is too long"},
       {catalogpb::NO_SPACE, "there are too many keys, or the store `files` is full"}});
  if (!added.ok()) return added;
  return "export AWS_ACCESS_KEY_ID=" + key.id() +
         "\nexport AWS_SECRET_ACCESS_KEY=" + SecretForShell(key.secret()) + "\n";
}

std::string DayOf(int64_t unix_ms) {
  return absl::FormatTime("%Y-%m-%d", absl::FromUnixMillis(unix_ms), absl::UTCTimeZone());
}

Printed ListKeys(RootClient& cluster, const Invocation& call) {
  catalogpb::Read read;
  read.set_list_access_keys(true);
  const auto reply =
      ParsedReply<catalogpb::ReadReply>(cluster.Ask(calls::kRead, read.SerializeAsString()));
  if (!reply.ok()) return reply.status();
  std::vector<catalogpb::AccessKey> sorted(reply->access_keys().begin(),
                                           reply->access_keys().end());
  std::ranges::sort(sorted, {}, &catalogpb::AccessKey::name);
  std::vector<std::string> columns{"NAME", "ID", "ACCOUNT", "CREATED", "MAY", "WHERE"};
  const bool with_user = call.On("json") || std::ranges::any_of(sorted, [](const auto& key) {
                           return !key.user().empty();
                         });
  if (with_user) columns.emplace_back("USER");
  client::Listing keys(std::move(columns));
  for (const catalogpb::AccessKey& key : sorted) {
    if (!IsChosen(call, 0, key.name()) && !IsChosen(call, 0, key.id())) continue;
    std::vector<std::string> places;
    for (const catalogpb::Grant& grant : key.grants())
      places.push_back(grant.bucket() + "/" + grant.prefix() + "*");
    std::vector<client::Listing::Cell> cells{
        key.name(),           key.id(),      key.account(),
        DayOf(key.created()), PowersOf(key), places.empty() ? "*" : Join(places, ",")};
    if (with_user) cells.emplace_back(key.user());
    keys.Add(cells);
  }
  return ShowChosen(call, keys.objects(), keys.Table());
}

Printed RemoveKey(RootClient& cluster, const Invocation& call) {
  const auto show = [&] { return ListKeys(cluster, call); };
  if (Status s = client::Confirm(call, "Remove this key for good?", show); !s.ok()) return s;
  catalogpb::Write write;
  write.set_remove_access_key(call.operands[0]);
  const std::string unknown =
      "there is no key " + Quoted(call.operands[0]) + "; see `cairn key ls`";
  const Status removed = WriteAsOperator(
      cluster, write, {{catalogpb::NO_SUCH_ACCESS_KEY, unknown}, {catalogpb::MALFORMED, unknown}});
  if (!removed.ok()) return removed;
  return "removed the key " + call.operands[0] + "\n";
}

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
      GatewayLink::Make(real.env(), call.environment,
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
      if (flag.name == "endpoint-url") continue;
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
    "endpoint-url", "URLS", "S3's gateways, with commas; default: AWS_ENDPOINT_URL"};

frontend::Command KeyCommand() {
  return {
      "key",
      frontend::Task::kObjects,
      "access keys for S3 (for etcd's keys, use etcdctl)",
      "With authentication on, this needs the role root of the default store. See "
      "docs/operating/objects.md.",
      {{"create|add", "NAME", "make an access key, and print it as AWS's variables",
        AsRoot<AddKey>},
       {"ls", "", "list all keys, without their secrets", AsRoot<ListKeys>},
       {"status", "NAME", "show one key", AsRoot<ListKeys>},
       {"rm", "NAME", "remove a key; its buckets stay", AsRoot<RemoveKey>}},
      {{"create",
        {{"account", "NAME", "who owns its buckets", "default"},
         {"for", "USER", "the key has this user's permissions, and works while the user exists"},
         {"id", "ID", "its id, instead of a random one"},
         {"secret-file", "FILE", "take its secret from the first line; it may be a pipe"},
         {"read-only", "", "the key may not write"},
         {"keep-versions", "",
          "the key may write only to versioned buckets, and may not delete versions"},
         {"jobs", "",
          "the key may run jobs, and thus any program on the workers; with --for, the user "
          "needs that permission, and a key without limits inherits it"},
         {"buckets", "NAMES", "only these buckets, with commas"},
         {"prefixes", "LIST", "only objects with these prefixes, in each of those buckets"}}},
       {"ls status", {client::kJsonFlag}},
       {"rm", {client::kYesFlag}},
       client::ConnectionFlags()},
      "cairn key create web --read-only --buckets=photos > web.env"};
}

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
          "how long new data stays replicated before it is erasure-coded; default: 1h"}}},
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
