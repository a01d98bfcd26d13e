#include "src/services/s3/wiring/bucket_command.h"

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
#include "src/services/frontend/client/from_file.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/config/values.h"
#include "src/services/frontend/saved_cluster.h"
#include "src/services/objects/verbs.h"
#include "src/services/s3/config/s3_flags.h"
#include "src/services/s3/link/gateway_link.h"
#include "src/services/s3/protocol/names.h"
#include "src/services/s3/wiring/restore_command.h"

namespace cairn::s3 {
namespace {

using client::Printed;
using frontend::Invocation;
using frontend::RootClient;

Printed ListBuckets(RootClient& cluster, const Invocation& call) {
  catalogpb::Read read;
  read.set_list_buckets(true);
  const auto reply = cluster.Ask(objects::calls::kRead, read);
  if (!reply.ok()) return reply.status();
  std::vector<std::string> columns{"BUCKET", "ACCOUNT", "CREATED", "OBJECTS", "DATA", "QUOTA"};
  const bool with_state =
      call.On("json") || std::ranges::any_of(reply->buckets(), objects::IsFilling);
  if (with_state) columns.emplace_back("STATE");
  client::Listing buckets(std::move(columns));
  for (const catalogpb::Bucket& bucket : reply->buckets()) {
    if (!objects::IsChosen(call, 0, bucket.name())) continue;
    std::vector<client::Listing::Cell> cells{
        bucket.name(),
        bucket.account(),
        objects::DayOf(bucket.created()),
        client::CountCell(bucket.objects()),
        client::SizeCell(bucket.bytes() + bucket.upload_bytes()),
        client::QuotaCell(bucket.quota())};
    const char* filling = bucket.restore().running() ? "restoring" : "importing";
    if (with_state) cells.emplace_back(objects::IsFilling(bucket) ? filling : "ok");
    buckets.Add(cells);
  }
  return objects::ShowChosen(call, buckets.objects(), buckets.Table());
}

// The store does not say so: as at Amazon, its owner may make a bucket again, which changes nothing.
Status AlreadyMade(const std::string& name) {
  return {StatusCode::kAlreadyExists, "the bucket " + name + " exists already"};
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
  if (!link.ok()) return client::Failed(link.status());
  if (makes && (*link)->Call({"GET", "/" + name, {{"location", ""}}}).ok())
    return client::Failed(AlreadyMade(name));
  const Status done = (*link)->Call({makes ? "PUT" : "DELETE", "/" + name}).status();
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
  const Status set = objects::WriteAsOperator(
      cluster, write, {{catalogpb::NO_SUCH_BUCKET, unknown}, {catalogpb::MALFORMED, unknown}});
  if (!set.ok()) return set;
  return "set the quota of " + bucket + "\n";
}

Printed MakeBucketAsRoot(RootClient& cluster, const Invocation& call) {
  const std::string& name = call.operands[0];
  catalogpb::Write write;
  write.set_bucket(name);
  write.set_create_bucket(true);
  write.set_account(call.Has("account") ? call.Get("account") : "default");
  catalogpb::Read read;
  read.set_list_buckets(true);
  const auto present = cluster.Ask(objects::calls::kRead, read);
  if (!present.ok()) return present.status();
  for (const catalogpb::Bucket& bucket : present->buckets()) {
    if (bucket.name() == name && bucket.account() == write.account()) return AlreadyMade(name);
  }
  const Status made = objects::WriteAsOperator(
      cluster, write,
      {{catalogpb::ALREADY_EXISTS,
        "the bucket " + Quoted(name) + " belongs to another account; choose another name"}});
  if (!made.ok()) return made;
  return "made the bucket " + name + " in the account " + Quoted(write.account()) + "\n";
}

Result<int> CreateBucket(const Invocation& call) {
  const bool restores = call.Has("from") || call.Has("repository");
  const std::vector<frontend::Flag> connection = client::ConnectionFlags().flags;
  bool asks_members = false;
  for (const Invocation::Given& flag : call.flags) {
    if (flag.name == "endpoint-url" || flag.name == "client-file") continue;
    asks_members = true;
    if (!restores && flag.name != "account" &&
        std::ranges::count(connection, flag.name, &frontend::Flag::names) == 0)
      return Invalid("--" + std::string(flag.name) + " needs --from or --repository");
  }
  if (!asks_members) return MakeOrRemoveBucket(call);
  if (call.Has("endpoint-url"))
    return Invalid("the other flags are for the members' --endpoints; leave out --endpoint-url");
  if (const MaybeError error = CheckBucketName(call.operands[0]))
    return Invalid(Quoted(call.operands[0]) + ": " + error->message);
  const Status named =
      call.Has("account") ? objects::CheckOwnName("--account", call.Get("account")) : OkStatus();
  if (!named.ok()) return named;
  return restores ? objects::AsRoot<RestoreBucket>(call) : objects::AsRoot<MakeBucketAsRoot>(call);
}

}  // namespace

frontend::Command BucketCommand() {
  return {
      "bucket",
      frontend::Task::kObjects,
      "S3's buckets and their quotas",
      R"(`create` and `rm` are clients of S3, and need the variables that `cairn key create`
prints. With authentication on, the others need the role root of the default store. So does `create`
with --endpoints, --account, a login or a backup, which needs no key. See docs/operating/objects.md.)",
      {{"create", "NAME", "make an empty bucket, or one from a backup", CreateBucket},
       {"ls", "", "list the buckets of all accounts", objects::AsRoot<ListBuckets>},
       {"status", "NAME", "show one bucket", objects::AsRoot<ListBuckets>},
       {"quota", "NAME SIZE", "set the quota, such as 500MB or 8GiB, or none",
        objects::AsRoot<SetBucketQuota>},
       {"unlock", "NAME", "abort its restore, and keep the objects restored so far",
        objects::AsRoot<UnlockBucket>},
       {"rm", "NAME", "remove an empty bucket, with its open uploads", MakeOrRemoveBucket}},
      {{"create rm", {objects::kEndpointUrlFlag}},
       {"create",
        {{"from", "FILE", "fill it from a file of this cluster's `cairn backup`"},
         {"from-bucket", "NAME", "the bucket to take from the backup; default: the new one's name"},
         frontend::kSavedMasterKeyFlag,
         {"allow-plain", "", "restore encrypted bytes into a cluster without a master key"},
         {"prefix", "TEXT", "restore only the keys with this prefix"},
         {"account", "NAME", "who owns it; default: the account in the backup, or `default`"}}},
       frontend::RepositoryFlags("create"),
       {"ls status", {client::kJsonFlag}},
       {"unlock rm", {{"yes", "", "do not ask; scripts need this"}}},
       client::ConnectionFlags("create ls status quota unlock")},
      "cairn bucket quota photos 100GiB"};
}

}  // namespace cairn::s3
