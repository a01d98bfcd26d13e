#include "src/services/s3/wiring/console_calls.h"

#include <memory>
#include <utility>
#include <vector>

#include "src/base/hex.h"
#include "src/base/invalid.h"
#include "src/cluster/membership/ip_address.h"
#include "src/env/loops.h"
#include "src/objects/catalog/default_key.h"
#include "src/objects/catalog/policy.h"
#include "src/objects/catalog/temporary_keys.h"
#include "src/objects/node/node.h"
#include "src/services/s3/gateway/outcomes.h"
#include "src/services/s3/gateway/records.h"
#include "src/services/s3/protocol/client.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/wiring/console_uploads.h"
#include "src/services/s3/wiring/hosted_gateway.h"
#include "src/store/auth/login/base64.h"
#include "src/store/auth/login/digest.h"
#include "src/store/auth/signed_on.h"

namespace cairn::s3 {
namespace {

using console::ConsoleAnswer;

constexpr uint32_t kConsoleRows = 200;
constexpr char kConsoleAccount[] = "default";

Status StatusOfOutcome(catalogpb::Outcome outcome) {
  switch (outcome) {
    case catalogpb::OK:
      return OkStatus();
    case catalogpb::ACCESS_DENIED:
      return console::NoRight("do this here");
    case catalogpb::NO_SUCH_ACCESS_KEY:
      return {StatusCode::kNotFound, "the console's access key has ended; try again"};
    case catalogpb::PRECONDITION_FAILED:
      return {StatusCode::kAborted, "the object has changed meanwhile; load the page again"};
    default:
      return {StatusCode::kFailedPrecondition, ErrorOfOutcome(outcome).message};
  }
}

env::Routine<Result<catalogpb::ReadReply>> ReadCatalog(ConsoleVisit& visit, catalogpb::Read& read) {
  *read.mutable_caller() = visit.caller;
  read.set_bucket(visit.request.Get("target"));
  const env::Future<Result<catalogpb::ReadReply>> answered;
  visit.writer.client.Read(read, answered.Setter());
  Result<catalogpb::ReadReply> reply = co_await answered;
  if (reply.ok() && reply->outcome() != catalogpb::OK) co_return StatusOfOutcome(reply->outcome());
  co_return reply;
}

// A user from a provider is made anew again and again, and would leave a stored key behind each
// time. FailedPrecondition: it is a local user.
env::Routine<Status> TakeTemporaryKey(ConsoleVisit& visit) {
  catalogpb::Read read;
  read.mutable_assume_role()->set_user(visit.request.user.name);
  read.mutable_assume_role()->set_seconds(objects::kMaxSessionSeconds);
  visit.caller.set_is_operator(true);
  const Result<catalogpb::ReadReply> issued = co_await ReadCatalog(visit, read);
  visit.caller.clear_is_operator();
  if (!issued.ok()) co_return issued.status();
  visit.caller.set_access_key(issued->access_keys(0).id());
  visit.caller.set_session_token(issued->session_token());
  visit.secret = issued->access_keys(0).secret();
  co_return OkStatus();
}

// Goes on with the key of the user, or else with that of `account`.
env::Routine<Status> TakeConsoleKey(ConsoleVisit& visit, std::string account) {
  const console::ConsoleRequest& request = visit.request;
  if (request.user_id != 0 &&
      request.user.name.find(auth::kProviderSeparator) != std::string::npos) {
    const Status taken = co_await TakeTemporaryKey(visit);
    if (taken.code() != StatusCode::kFailedPrecondition) co_return taken;
  }
  catalogpb::Write write;
  write.mutable_caller()->set_is_operator(true);
  catalogpb::AccessKey& key = *write.mutable_add_access_key();
  key.set_account(account);
  if (request.user_id != 0) key.set_user(request.user.name);
  const auth::Digest owner =
      auth::HmacSha256(std::to_string(request.user_id), account + key.user());
  key.set_id(objects::kConsoleKeyPrefix + Hex({owner.data(), 6}));
  key.set_name(key.id());
  visit.caller.clear_is_operator();
  visit.caller.set_access_key(key.id());
  catalogpb::Read read;
  read.set_get_access_key(true);
  Result<catalogpb::ReadReply> found = co_await ReadCatalog(visit, read);
  if (found.status().code() == StatusCode::kNotFound) {
    std::string secret(auth::kSecretBytes, '\0');
    visit.writer.env.executor.FillSecret(secret);
    key.set_secret(Hex(secret));
    const env::Future<Result<catalogpb::WriteReply>> applied;
    visit.writer.client.Write(write, applied.Setter());
    const Result<catalogpb::WriteReply> added = co_await applied;
    if (!added.ok()) co_return added.status();
    if (added->outcome() != catalogpb::OK && added->outcome() != catalogpb::ALREADY_EXISTS)
      co_return StatusOfOutcome(added->outcome());
    found = co_await ReadCatalog(visit, read);
  }
  if (!found.ok()) co_return found.status();
  const catalogpb::AccessKey& stored = found->access_keys(0);
  if (stored.user() != key.user() || stored.account() != account)
    co_return Invalid("the console's key has another owner; run `cairn key rm " + key.id() + "`");
  visit.caller.set_key_serial(stored.serial());
  visit.secret = stored.secret();
  co_return OkStatus();
}

class DataLoopHandler {
 public:
  DataLoopHandler(console::ConsoleCalls& calls, std::function<ConsoleAnswer(ConsoleVisit&)> serve)
      : store_loop_(calls.objects->host().executor()),
        writer_(calls.objects->writer()),
        serve_(std::move(serve)) {}

  ConsoleAnswer Call(const console::ConsoleRequest& request) {
    if (!request.root && request.user_id == 0)
      co_return console::NoRight("see this: until `cairn user close`, only root has");
    // The data loop stops before this object ends.
    const auto begin = [this, copy = request](const Back& back) {
      running_.Start(++last_number_, Run({copy, writer_}, back));
    };
    const auto answered = env::Ask<Result<std::string>>(store_loop_, writer_.env.executor, begin);
    co_return co_await answered;
  }

 private:
  using Back = env::Reply<Result<std::string>>;

  env::Routine<> Run(ConsoleVisit visit, Back back) {
    Result<std::string> answer = co_await Serve(visit);
    back(std::move(answer));
  }
  ConsoleAnswer Serve(ConsoleVisit& visit) {
    visit.caller.set_is_operator(visit.request.root);
    visit.caller.set_address(membership::IpAddressBytes(visit.request.peer));
    visit.caller.set_tls(visit.request.tls);
    visit.caller.set_signing(catalogpb::Caller::UNSIGNED);
    if (visit.request.user_id != 0) {
      const Status taken = co_await TakeConsoleKey(visit, kConsoleAccount);
      if (!taken.ok()) co_return taken;
    }
    co_return co_await serve_(visit);
  }

  env::Executor& store_loop_;
  const objects::Writer writer_;
  const std::function<ConsoleAnswer(ConsoleVisit&)> serve_;
  uint64_t last_number_ = 0;
  env::RoutineSet<uint64_t> running_;
};

using Probe = env::Future<Result<catalogpb::ReadReply>>;

// Begins a read that does no work, and only has the caller judged.
Probe BeginProbe(ConsoleVisit& visit, const std::string& bucket, catalogpb::Read read) {
  *read.mutable_caller() = visit.caller;
  read.set_bucket(bucket);
  Probe probe;
  visit.writer.client.Read(std::move(read), probe.Setter());
  return probe;
}

// The page knows the user's own permissions, but a policy may allow more. Gives the names of the
// changes that the caller may make to the target, or to its object `key`.
env::Routine<std::vector<std::string>> AllowedChanges(ConsoleVisit& visit) {
  using catalogpb::Action;
  std::vector<std::pair<Action::Name, Probe>> probes;
  for (const Action::Name action :
       {Action::PutObject, Action::DeleteObject, Action::DeleteObjectVersion,
        Action::AbortMultipartUpload, Action::PutBucketVersioning, Action::DeleteBucket}) {
    catalogpb::Read read;
    read.set_action(action);
    if (objects::IsOnBucket(action)) {
      read.set_get_bucket(true);
    } else {
      read.set_key(visit.request.Get("key"));
      read.mutable_may();
    }
    probes.emplace_back(action, BeginProbe(visit, visit.request.Get("target"), std::move(read)));
  }
  std::vector<std::string> allowed;
  for (const auto& each : probes) {
    const Result<catalogpb::ReadReply> verdict = co_await each.second;
    if (!verdict.ok() || verdict->outcome() != catalogpb::ACCESS_DENIED)
      allowed.push_back(Action::Name_Name(each.first));
  }
  co_return allowed;
}

// The buckets whose names have the text `filter`, or the one that is the target.
ConsoleAnswer ShowBuckets(ConsoleVisit& visit) {
  catalogpb::Read read;
  visit.request.Get("target").empty() ? read.set_list_buckets(true) : read.set_get_bucket(true);
  const Result<catalogpb::ReadReply> reply = co_await ReadCatalog(visit, read);
  if (!reply.ok()) co_return reply.status();
  const std::string filter = visit.request.Get("filter"), after = visit.request.Get("after");
  catalogpb::Read list_all;
  list_all.mutable_list_objects();
  std::vector<const catalogpb::Bucket*> shown;
  std::vector<Probe> lists_all;
  size_t left = 0;
  for (const catalogpb::Bucket& bucket : reply->buckets()) {
    if (bucket.name() <= after || bucket.name().find(filter) == std::string::npos) continue;
    if (++left > kConsoleRows) continue;
    shown.push_back(&bucket);
    if (!visit.request.root) lists_all.push_back(BeginProbe(visit, bucket.name(), list_all));
  }
  std::vector<std::string> rows;
  for (const catalogpb::Bucket* const bucket : shown) {
    // The figures would tell a user with one prefix about the others.
    bool sees_all = visit.request.root;
    if (!sees_all) {
      const Probe& probe = lists_all[rows.size()];
      const Result<catalogpb::ReadReply> verdict = co_await probe;
      if (!verdict.ok()) co_return verdict.status();
      sees_all = verdict->outcome() == catalogpb::OK;
    }
    JsonObject row;
    row.Text("name", bucket->name()).Text("account", bucket->account());
    row.Number("created_ms", bucket->created()).Bool("public", bucket->is_public());
    row.Text("versioning", Versioning_Name(bucket->versioning())).Bool("lock", bucket->has_lock());
    if (sees_all) {
      row.Number("objects", bucket->objects()).Number("versions", bucket->versions());
      row.Number("bytes", bucket->bytes()).Number("upload_bytes", bucket->upload_bytes());
      row.Number("quota_bytes", bucket->quota());
    }
    if (read.has_get_bucket() && bucket->has_policy() && !visit.request.root) {
      const std::vector<std::string> allowed = co_await AllowedChanges(visit);
      row.Texts("allowed", allowed);
    }
    rows.push_back(row.End());
  }
  co_return JsonObject().List("buckets", rows).Number("more", left - rows.size()).End();
}

// One page of the prefix `key`: of its objects, or of all their versions.
ConsoleAnswer ShowObjects(ConsoleVisit& visit) {
  const console::ConsoleRequest& request = visit.request;
  catalogpb::Read read;
  catalogpb::List& list = request.Number("versions") != 0 ? *read.mutable_list_versions()
                                                          : *read.mutable_list_objects();
  list.set_prefix(request.Get("key"));
  list.set_delimiter("/");
  list.set_limit(kConsoleRows);
  list.set_after(request.Get("after"));
  if (const auto version = VersionOfText(request.Get("after_version")))
    list.set_after_version(*version);
  catalogpb::Header& fact = *visit.caller.add_facts();
  fact.set_name("s3:delimiter");
  fact.set_value(list.delimiter());
  const Result<catalogpb::ReadReply> reply = co_await ReadCatalog(visit, read);
  if (!reply.ok()) co_return reply.status();
  std::vector<std::string> folders, rows;
  for (const std::string& prefix : reply->prefixes()) folders.push_back(Quoted(prefix));
  for (const catalogpb::Listed& listed : reply->objects()) {
    const catalogpb::Object& object = listed.object();
    JsonObject row;
    row.Text("key", listed.key()).Text("version", VersionText(object)).Text("etag", object.etag());
    row.Number("bytes", object.size()).Number("time_ms", object.modified());
    row.Bool("latest", object.superseded() == 0).Bool("marker", object.delete_marker());
    rows.push_back(row.End());
  }
  JsonObject page;
  if (reply->truncated())
    page.Text("next", reply->next()).Text("next_version", VersionText(reply->next_id()));
  page.Bool("versioned", reply->versioned());
  co_return page.List("folders", folders).List("objects", rows).End();
}

// One page of the open multipart uploads below the prefix `key`.
ConsoleAnswer ShowUploads(ConsoleVisit& visit) {
  catalogpb::Read read;
  catalogpb::List& list = *read.mutable_list_uploads();
  list.set_prefix(visit.request.Get("key"));
  list.set_limit(kConsoleRows);
  list.set_after(visit.request.Get("after"));
  if (!list.after().empty()) list.set_after_upload(UploadIdOfText(visit.request.Get("upload")));
  const Result<catalogpb::ReadReply> reply = co_await ReadCatalog(visit, read);
  if (!reply.ok()) co_return reply.status();
  std::vector<std::string> rows;
  for (const catalogpb::Upload& upload : reply->uploads()) {
    JsonObject row;
    row.Text("key", upload.key()).Text("upload", UploadIdText(upload.id()));
    rows.push_back(row.Number("bytes", upload.bytes()).Number("time_ms", upload.created()).End());
  }
  co_return JsonObject().List("uploads", rows).Bool("more", reply->truncated()).End();
}

Status ChooseVersion(const console::ConsoleRequest& request, auto* message) {
  if (request.Get("version").empty()) return OkStatus();
  const std::optional<uint64_t> version = VersionOfText(request.Get("version"));
  if (!version) return Invalid("the version id does not come from here");
  message->set_version(*version);
  return OkStatus();
}

// The path and query of a download from the gateway at `host`.
ConsoleAnswer SignLink(const std::string& region, ConsoleVisit& visit) {
  constexpr uint64_t kMostSeconds = uint64_t{7} * 24 * 3600;
  const console::ConsoleRequest& request = visit.request;
  const uint64_t seconds = request.Number("seconds");
  if (seconds == 0 || seconds > kMostSeconds) co_return Invalid("a link lasts for up to 7 days");
  catalogpb::Read read;
  read.set_key(request.Get("key"));
  read.mutable_get()->set_head(true);
  if (Status s = ChooseVersion(request, read.mutable_get()); !s.ok()) co_return s;
  const Status acts = co_await ActAsOwner(visit);
  if (!acts.ok()) co_return acts;
  const Result<catalogpb::ReadReply> found = co_await ReadCatalog(visit, read);
  if (!found.ok()) co_return found.status();
  const std::string file = read.key().substr(read.key().rfind('/') + 1);
  ClientRequest link;
  link.path = '/' + read.bucket() + '/' + read.key();
  link.query.emplace_back("response-content-disposition",
                          "attachment; filename*=UTF-8''" + PercentEncoded(file, UrlPart::kPath));
  if (read.get().has_version()) link.query.emplace_back("versionId", request.Get("version"));
  if (!visit.caller.session_token().empty())
    link.query.emplace_back("X-Amz-Security-Token", auth::ToBase64(visit.caller.session_token()));
  Signer signer({request.Get("host"), visit.caller.access_key(), visit.secret, region});
  const int64_t now = visit.writer.env.executor.UnixNanos() / 1'000'000'000;
  co_return Quoted(signer.Presign(std::move(link), now, static_cast<int64_t>(seconds)));
}

// With `etag`, it deletes only what the user has seen.
ConsoleAnswer DeleteShownObject(ConsoleVisit& visit) {
  const console::ConsoleRequest& request = visit.request;
  catalogpb::Write write;
  write.set_bucket(request.Get("target"));
  catalogpb::Delete::Target& target = *write.mutable_delete_objects()->add_targets();
  target.set_key(request.Get("key"));
  if (!request.Get("etag").empty()) target.mutable_conditions()->add_if_match(request.Get("etag"));
  if (Status s = ChooseVersion(request, &target); !s.ok()) co_return s;
  const Status acts = co_await ActAsOwner(visit);
  if (!acts.ok()) co_return acts;
  *write.mutable_caller() = visit.caller;
  const env::Future<Result<catalogpb::WriteReply>> applied;
  visit.writer.client.Write(std::move(write), applied.Setter());
  const Result<catalogpb::WriteReply> reply = co_await applied;
  if (!reply.ok()) co_return reply.status();
  const Status done =
      StatusOfOutcome(reply->outcome() == catalogpb::OK ? reply->deleted(0) : reply->outcome());
  if (!done.ok()) co_return done;
  co_return JsonObject().End();
}

}  // namespace

env::Routine<Status> ActAsOwner(ConsoleVisit& visit) {
  if (!visit.caller.is_operator()) co_return OkStatus();
  catalogpb::Read read;
  read.set_get_bucket(true);
  const Result<catalogpb::ReadReply> reply = co_await ReadCatalog(visit, read);
  if (!reply.ok()) co_return reply.status();
  co_return co_await TakeConsoleKey(visit, reply->buckets(0).account());
}

env::Routine<Status> ActAsDefaultAccount(ConsoleVisit& visit) {
  if (!visit.caller.is_operator()) co_return OkStatus();
  co_return co_await TakeConsoleKey(visit, kConsoleAccount);
}

console::ConsoleCalls::Handler OnDataLoop(console::ConsoleCalls& calls,
                                          std::function<ConsoleAnswer(ConsoleVisit&)> serve) {
  return std::bind_front(&DataLoopHandler::Call,
                         std::make_shared<DataLoopHandler>(calls, std::move(serve)));
}

void AddObjectCalls(HostedGateway& hosted, const std::string& region,
                    console::ConsoleCalls& calls) {
  constexpr console::ConsoleCall kBuckets{"buckets", "target key filter after",
                                          console::Level::kUser, audit::Kind::kAccess};
  constexpr console::ConsoleCall kObjects{"objects", "target key versions after after_version",
                                          console::Level::kRead, audit::Kind::kAccess};
  constexpr console::ConsoleCall kObjectsUploads{"objects/uploads", "target key after upload",
                                                 console::Level::kRead, audit::Kind::kAccess};
  constexpr console::ConsoleCall kObjectsLink{"objects/link", "target key version seconds host",
                                              console::Level::kRead, audit::Kind::kChange};
  constexpr console::ConsoleCall kObjectsDelete{"objects/delete", "target key version etag",
                                                console::Level::kWrite, audit::Kind::kChange};

  calls.objects = &hosted.node();
  const std::string signed_region = region.empty() ? "us-east-1" : region;
  const auto sign = std::bind_front(SignLink, signed_region);
  calls.Add(kBuckets, OnDataLoop(calls, ShowBuckets));
  calls.Add(kObjects, OnDataLoop(calls, ShowObjects));
  calls.Add(kObjectsUploads, OnDataLoop(calls, ShowUploads));
  calls.Add(kObjectsLink, OnDataLoop(calls, sign));
  calls.Add(kObjectsDelete, OnDataLoop(calls, DeleteShownObject));
  AddGatewayCalls(hosted.inner_port(), signed_region, calls);
}

}  // namespace cairn::s3
