#include "src/services/s3/gateway/call.h"

#include "src/base/audit.h"
#include "src/base/hex.h"
#include "src/base/json.h"
#include "src/base/log.h"
#include "src/base/mutation.h"
#include "src/base/quoted.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/limits.h"
#include "src/objects/catalog/policy.h"
#include "src/objects/client/session.h"
#include "src/services/s3/gateway/cors.h"
#include "src/services/s3/gateway/encryption.h"
#include "src/services/s3/gateway/locks.h"
#include "src/services/s3/gateway/operations.h"
#include "src/services/s3/gateway/records.h"
#include "src/services/s3/gateway/rights.h"
#include "src/services/s3/gateway/sts.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/import.h"

namespace cairn::s3 {
namespace {

constexpr int kBrokenOff = 499;  // as in nginx's log

template <class Reply>
auto MoveInto(const env::Future<Reply>& future) {
  return [set = future.Setter()](Reply& reply) { set(std::move(reply)); };
}

// Clients that have no region begin with one of these two calls, and sign it for any.
bool AsksForRegion(const Request& request) {
  Operation operation{};
  return request.key.empty() && !Dispatch(request, &operation) &&
         (operation == OperationNamed("GetBucketLocation") ||
          operation == OperationNamed("ListBuckets"));
}

// Other clients find the region in the refusal of a wrong one, or of a HEAD without a signature. A
// 404 must not name it, because they would conclude that the bucket exists.
bool TellsRegion(ErrorCode code) {
  return HttpStatusOf(code) == 403 || code == ErrorCode::kAuthorizationHeaderMalformed ||
         code == ErrorCode::kAuthorizationQueryParametersError;
}

void RunOperation(Call& call) {
  const auto& handler = RowOf(call.operation()).handler;
  if (const auto* plain = std::get_if<void (*)(Call&)>(&handler)) return (*plain)(call);
  call.Run(std::get<env::Routine<> (*)(Call&)>(handler)(call));
}

}  // namespace

http::AnswerFields& BeginFields(GatewayContext& context, std::string_view request_id) {
  context.fields.Clear();
  return context.fields.Add("Server", "cairn").Add("x-amz-request-id", request_id);
}

std::string NewRequestId(GatewayContext& context) {
  return PaddedHex(context.executor.random().Next());
}

Call::Call(GatewayContext& context, http::Exchange exchange)
    : context_(context),
      exchange_(exchange),
      began_(context.executor.Now()),
      id_(NewRequestId(context)),
      pass_(context.executor, context.options.meter, &context.turns),
      ticket_(context.transfers) {
  ++context_.totals.requests_in_flight;
}

Call::~Call() {
  if (!ended_) End(kBrokenOff);
}

void Call::Start(const http::RawRequest& raw) {
  audited_.peer = raw.peer;
  audited_.method = raw.method;
  if (auto error = ParseRequest(raw, context_.options.domain, &request_)) return Fail(*error);
  if (request_.bucket == "_cairn" && FindOwnPath() == nullptr) return AnswerUnsigned();
  if (RedirectToPage(*this)) return;
  if (raw.method != "OPTIONS" && !request_.Header("origin")) return Begin();
  ApplyCors(*this, [this](NamedValues fields) {
    cors_fields_ = std::move(fields);
    request_.raw.method == "OPTIONS" ? Reply(200) : Begin();
  });
}

void Call::Begin() {
  for_sts_ = IsForSts(request_);
  if (for_sts_) return ServeSts(*this);
  if (IsForm(request_)) {
    operation_ = OperationNamed("PostObject");
    return PostObject(*this);
  }
  DescribeCaller(request_, context_.options, &caller_);
  if (auto error = ReadCredentials(request_, &credentials_)) {
    const bool for_bucket = !request_.bucket.empty() && request_.bucket != "_cairn";
    return credentials_.form == Credentials::Form::kNone && for_bucket ? BeginAnonymous()
                                                                       : Fail(*error);
  }
  credentials_.any_region = !context_.options.region.empty() && AsksForRegion(request_);
  Authenticate([this] {
    if (request_.bucket != "_cairn") {
      if (Choose()) ScreenCall(*this, /*anonymous=*/false, [this] { RunOperation(*this); });
      return;
    }
    // Other services propose by themselves, without Commit.
    const auto serve = [this] { FindOwnPath()->serve(*this); };
    exchange_.ClientMayHaveLeft() ? exchange_.IfClientWaits(Guard(serve)) : serve();
  });
}

void Call::BeginAnonymous() {
  const bool reads = request_.raw.method == "GET" || request_.raw.method == "HEAD";
  if (reads && request_.bucket == "minio" && !request_.bucket_in_host) {
    const std::string& path = request_.key;
    if (path == "health/live") return Reply(200);
    if (path == "health/ready" || path == "health/cluster" || path == "health/cluster/read")
      return AnswerHealth();
  }
  caller_.set_anonymous(true);
  if (auto error = ReadUnsignedPayload(request_, &payload_)) return Fail(*error);
  if (!Choose()) return;
  AwaitTurn("", [this] { ScreenCall(*this, /*anonymous=*/true, [this] { RunOperation(*this); }); });
}

void Call::AcceptForm(std::string key, NamedValues fields, env::Task then) {
  request_.link_headers = std::move(fields);
  // Only the form's fields say what is stored, but a proxy's headers still say who calls.
  std::vector<http::Field> others(request_.raw.fields.begin(), request_.raw.fields.end());
  std::erase_if(others, [](const http::Field& field) { return field.name.starts_with("x-amz-"); });
  request_.raw.fields = others;
  DescribeCaller(request_, context_.options, &caller_);
  request_.raw.fields = {};
  request_.raw.length.reset();
  request_.raw.chunked = true;
  if (auto error = ReadFormCredentials(request_, &credentials_)) return Fail(*error);
  Authenticate([this, key = std::move(key), then = std::move(then)]() mutable {
    if (!Choose()) return;
    request_.key = std::move(key);
    ScreenCall(*this, /*anonymous=*/false, std::move(then));
  });
}

void Call::AcceptSts(std::string_view body, env::Task then) {
  // Clients sign this hash, but most do not send it.
  const std::string hash = Hex(Hash(Algorithm::kSha256, body).view());
  request_.link_headers.emplace_back("x-amz-content-sha256", hash);
  if (auto error = ReadCredentials(request_, &credentials_)) return Fail(*error);
  if (credentials_.form != Credentials::Form::kHeader ||
      request_.Header("x-amz-content-sha256") != hash) {
    return Fail(ErrorCode::kAccessDenied,
                "STS needs a signature of version 4 in the header, which covers the body");
  }
  Authenticate(std::move(then));
}

void Call::Authenticate(env::Task then) {
  if (auto error = ReadSessionToken(request_, credentials_, &caller_)) return Fail(*error);
  // Other services know neither the time nor the format version, so the catalog judges first.
  if (!caller_.session_token().empty() && request_.bucket == "_cairn")
    return FetchSecret(std::move(then));
  const auto known = context_.secrets.find(
      absl::string_view(credentials_.access_key.data(), credentials_.access_key.size()));
  // Only the store's present secret can prove a signature wrong.
  if (known == context_.secrets.end() || Verify(known->second)) return FetchSecret(std::move(then));
  AwaitTurn(known->second, std::move(then));
}

const OwnPath* Call::FindOwnPath() const {
  const std::string_view name = std::string_view(request_.key).substr(0, request_.key.find('/'));
  for (const OwnPath& path : context_.options.own_paths) {
    if (path.name == name) return &path;
  }
  return nullptr;
}

void Call::AnswerUnsigned() {
  if (ServePage(*this)) return;
  if (request_.key != "health") {
    return Fail(ErrorCode::kNoSuchKey, "there is no such path below /_cairn/; try /_cairn/health");
  }
  if (request_.raw.method != "GET" && request_.raw.method != "HEAD") {
    return Fail(ErrorCode::kMethodNotAllowed, "/_cairn/health takes GET and HEAD");
  }
  AnswerHealth();
}

void Call::AnswerHealth() {
  if (!context_.client.serves() || context_.awaits_initial_key ||
      context_.session.id() == objects::SessionId{}) {
    return Fail(ErrorCode::kServiceUnavailable,
                "the store \"files\" does not serve on this member, or has no leader");
  }
  if (!context_.session.CheckKeys().ok())
    return Fail(ErrorCode::kServiceUnavailable, "this gateway lacks the master key; see its log");
  Reply(200, Fields().Add("Content-Type", "text/plain"), "ok\n");
}

// An unknown key is not remembered. So a new one works at once, and wrong ones take no memory.
void Call::FetchSecret(env::Task then) {
  if (credentials_.access_key.size() > objects::kMaxNameBytes) {
    return Fail(catalogpb::NO_SUCH_ACCESS_KEY);
  }
  catalogpb::Read read;
  read.mutable_caller()->set_access_key(std::string(credentials_.access_key));
  read.mutable_caller()->set_session_token(caller_.session_token());
  read.set_get_access_key(true);
  Read(std::move(read), [this, then = std::move(then)](const catalogpb::ReadReply& reply) mutable {
    const catalogpb::AccessKey& key = reply.access_keys(0);
    // A removed key stays here until somebody uses it.
    if (context_.secrets.size() > size_t{objects::kMaxAccessKeys}) context_.secrets.clear();
    const KnownSecret& known =
        context_.secrets[key.id()] = {key.secret(), key.serial(), key.user()};
    if (auto error = Verify(known)) return Fail(*error);
    AwaitTurn(known, std::move(then));
  });
}

MaybeError Call::Verify(const KnownSecret& known) {
  caller_.set_access_key(std::string(credentials_.access_key));
  caller_.set_key_serial(known.serial);
  // An unknown id is not logged, because it may be a secret in the wrong place.
  if (audit::Wants(audit::Kind::kRefusal)) {
    audited_.access_key = credentials_.access_key;
    audited_.user = known.user;
  }
  const int64_t now = context_.executor.UnixNanos() / 1'000'000'000;
  DescribeSignature(credentials_, now * 1000, &caller_);
  return context_.verifier.Verify(request_, credentials_, known.secret, now, &payload_);
}

bool Call::Choose() {
  Operation chosen{};
  MaybeError error = Dispatch(request_, &chosen);
  if (!error) error = ReadExtras();
  if (!error) error = CheckEncryption(request_, chosen, context_.session);
  if (error) {
    Fail(*error);
    return false;
  }
  operation_ = chosen;
  if (audit::Wants(audit::Kind::kRefusal)) {
    if (const auto source = request_.Header("x-amz-copy-source"))
      audited_.request = JsonObject().Text("source", *source).End();
    if (const auto id = request_.Query("versionId"))
      audited_.request = JsonObject().Text("version", *id).End();
  }
  action_ = RowOf(chosen).action;
  caller_.set_continues_upload(action_ == catalogpb::Action::PutObject &&
                               request_.Query("uploadId"));
  if (const auto owner = request_.Header("x-amz-expected-bucket-owner"))
    caller_.set_expected_owner(std::string(*owner));
  return true;
}

MaybeError Call::ReadExtras() {
  bool any = false;
  request_.ForEachHeader([&any](std::string_view name, std::string_view) {
    any |= name.starts_with("x-amz-object-lock-") || name.starts_with("x-amz-bucket-") ||
           name.starts_with("x-amz-bypass-") || name.starts_with(kImportSource);
    return MaybeError();
  });
  if (!any) return std::nullopt;
  extras_ = std::make_unique<catalogpb::Write>();
  if (auto error = ReadImportHeaders(request_, extras_.get())) return error;
  return ReadLockHeaders(request_, context_.executor.UnixNanos() / 1'000'000, extras_.get());
}

catalogpb::Read Call::NewRead() const {
  auto read = Addressed<catalogpb::Read>();
  if (extras_) read.mutable_caller()->MergeFrom(extras_->caller());
  return read;
}

catalogpb::Write Call::NewWrite() const {
  auto write = Addressed<catalogpb::Write>();
  if (extras_) write.MergeFrom(*extras_);
  return write;
}

void Call::OnUpload(std::string_view piece, bool last) {
  if (ended_) return;
  // Other services propose by themselves, and their client may have left since its head came.
  if (last && request_.bucket == "_cairn" && exchange_.ClientMayHaveLeft()) {
    return exchange_.IfClientWaits(
        Guard([this, kept = std::string(piece)] { OnUpload(kept, true); }));
  }
  moved_.received += piece.size();
  progress_->OnUpload(piece, last);
}

void Call::OnDrained() {
  if (!ended_ && progress_) progress_->OnDrained();
}

void Call::Admit(size_t bytes, env::Task then) {
  if (bytes <= kSmallBodyBytes) return then();
  ticket_.Await(bytes, Guard([this, then = std::move(then)](bool admitted) mutable {
                  if (admitted) return then();
                  Fail(ErrorCode::kSlowDown,
                       "this member has no memory for another large body; try again");
                }));
}

env::Future<catalogpb::ReadReply> Call::TryRead(catalogpb::Read read) {
  env::Future<catalogpb::ReadReply> reply;
  TryRead(std::move(read), MoveInto(reply));
  return reply;
}

env::Future<catalogpb::WriteReply> Call::TryWrite(catalogpb::Write write,
                                                  std::shared_ptr<objects::Upload> upload) {
  env::Future<catalogpb::WriteReply> reply;
  TryWrite(std::move(write), std::move(upload), MoveInto(reply));
  return reply;
}

env::Future<catalogpb::ReadReply> Call::Read(catalogpb::Read read) {
  env::Future<catalogpb::ReadReply> reply;
  Read(std::move(read), MoveInto(reply));
  return reply;
}

env::Future<catalogpb::WriteReply> Call::Write(catalogpb::Write write) {
  env::Future<catalogpb::WriteReply> reply;
  TryWrite(std::move(write), nullptr, IfOk(MoveInto(reply)));
  return reply;
}

void Call::Commit(catalogpb::Write write, std::shared_ptr<objects::Upload> upload,
                  objects::Done<catalogpb::WriteReply> done) {
  if (exchange_.ClientMayHaveLeft() && !MUTATION("s3-abandoned-write-lands")) {
    return exchange_.IfClientWaits(
        Guard([this, write = std::move(write), upload = std::move(upload),
               done = std::move(done)]() mutable {
          Commit(std::move(write), std::move(upload), std::move(done));
        }));
  }
  if (audit::Wants(audit::Kind::kChange) && !write.events().has_listen()) {
    const OperationRow& row = RowOf(operation_);
    audited_.changes = (request_.key.empty() && !row.Has(kAuditedAsAccess)) ||
                       row.Has(kAuditedAsChange) ||
                       request_.Header("x-amz-bypass-governance-retention").has_value();
    // The policy itself may have a secret, in a condition.
    if (write.has_set_policy())
      audited_.request =
          objects::IsPublic(write.set_policy()) ? R"({"public":true})" : R"({"public":false})";
  }
  if (objects::HasExtendedRules(write)) {
    catalogpb::Write wrapper;
    wrapper.mutable_extended()->Swap(&write);
    write.Swap(&wrapper);
  }
  if (!upload) return context_.client.Write(std::move(write), std::move(done));
  // The callback cannot own it, because the client may outlive Extents.
  auto& committing = context_.committing;
  const auto kept = committing.insert(committing.end(), std::move(upload));
  auto release = [&committing, kept,
                  done = std::move(done)](Result<catalogpb::WriteReply>&& reply) mutable {
    committing.erase(kept);
    done(std::move(reply));
  };
  context_.client.Write(std::move(write), context_.lifetime.Guard(std::move(release)));
}

http::AnswerFields& Call::Fields() {
  http::AnswerFields& fields = BeginFields(context_, id_);
  for (const auto& [name, value] : cors_fields_) fields.Add(name, value);
  // Also without an Origin, or a cache would give this answer to a page that needs the fields of CORS.
  return fields.Add("Vary",
                    request_.raw.method == "OPTIONS"
                        ? "Origin, Access-Control-Request-Headers, Access-Control-Request-Method"
                        : "Origin");
}

void Call::Reply(int status, const http::AnswerFields& fields, std::string_view body) {
  CountSent(body.size());
  End(status);
  exchange_.Reply(status, fields, body);
}

void Call::ReplyXml(XmlWriter& xml, http::AnswerFields& fields) {
  Reply(200, fields.Add("Content-Type", "application/xml"), xml.Finish());
}

void Call::Fail(const Error& error, http::AnswerFields& fields) {
  audited_.error = NameOf(error.code);
  if (error.code == ErrorCode::kInternalError) Log("an S3 request has failed", error);
  if (TellsRegion(error.code)) fields.Add(kRegionHeader, context_.region());
  Reply(HttpStatusOf(error.code), fields.Add("Content-Type", "application/xml"),
        for_sts_ ? StsErrorDocument(error, id_) : ErrorDocument(error, request_.raw_path, id_));
}

void Call::Fail(catalogpb::Outcome outcome) {
  if (outcome == catalogpb::ACCESS_DENIED && caller_.anonymous()) {
    return Fail(ErrorCode::kAccessDenied, "the request has no signature, and no policy allows it");
  }
  if (outcome == catalogpb::NO_SUCH_ACCESS_KEY && context_.awaits_initial_key) {
    return Fail(ErrorCode::kServiceUnavailable,
                "the initial access key is not made yet; try again");
  }
  if (outcome == catalogpb::NO_SUCH_ACCESS_KEY) {
    context_.secrets.erase(std::string(credentials_.access_key));
    if (!caller_.session_token().empty()) return Fail(TemporaryKeyHasEnded());
  }
  Fail(ErrorOfOutcome(outcome));
}

void Call::End(int status) {
  CHECK(!ended_, "a call is answered once");
  ended_ = true;
  Audit(request_.key, status, audited_.error);
  if (pass_.counts()) TellMeter(status);
  --context_.totals.requests_in_flight;
  GatewayStats::Operation& counts = context_.counts[static_cast<size_t>(operation_)];
  ++counts.answers[status];
  // 501 answers a request for a missing feature. Probes of the health get 503 during each start.
  const bool failed = status >= 500 && status != 501;
  if (request_.bucket != "_cairn") {
    if (failed) ++context_.totals.failed_requests;
  } else if (const OwnPath* path = FindOwnPath()) {
    GatewayStats::OwnRequests& requests = context_.totals.own_requests[path->name];
    ++requests.count;
    if (failed) ++requests.failed;
    return;  // another service may hold its answers on purpose, so their time says nothing
  }
  if (RowOf(operation_).Has(kUntimed)) return;
  counts.time.Observe(context_.executor.Now() - began_);
}

void Call::Audit(std::string_view key, int status, std::string_view error) const {
  if (!audit::Wants(audit::Kind::kRefusal)) return;
  const OwnPath* const own = request_.bucket == "_cairn" ? FindOwnPath() : nullptr;
  if (request_.bucket == "_cairn" && own == nullptr) return;
  const std::string_view name =
      operation_ != kNoOperation ? RowOf(operation_).name : audited_.method;
  const bool changes = own != nullptr ? name != "GET" : audited_.changes;
  // It may have taken effect without a good answer. But no stranger may cause such a line.
  const bool counts = status < 300 || (status >= kBrokenOff && !audited_.access_key.empty());
  audit::Kind kind = changes && counts ? audit::Kind::kChange : audit::Kind::kAccess;
  if (status == 403 || error == NameOf(ErrorCode::kExpiredToken) ||
      error == NameOf(ErrorCode::kInvalidIdentityToken))
    kind = audit::Kind::kRefusal;
  if (!audit::Wants(kind)) return;
  audit::Write(kind, {.service = own != nullptr ? std::string_view(own->name) : "s3",
                      .call = name,
                      .user = audited_.user,
                      .access_key = audited_.access_key,
                      .peer = audited_.peer,
                      .target = own != nullptr ? std::string_view() : request_.bucket,
                      .key = key,
                      .request = audited_.request,
                      .error = status >= 400 && error.empty() ? std::to_string(status)
                                                              : std::string(error)});
}

void Call::AuditIssued(const catalogpb::AccessKey& key) {
  audited_.changes = true;
  audited_.user = key.user();
  audited_.request = JsonObject().Text("temporary-key", key.id()).End();
}

void Call::Break(const Error& why) {
  Log("an S3 download was aborted", why);
  if (HttpStatusOf(why.code) == 403) Audit(request_.key, 403, NameOf(why.code));
  End(kBrokenOff);
  exchange_.Break();
}

void Call::Log(std::string_view message, const Error& error) {
  if (const auto left_out = context_.log_limit.Allow(context_.executor.Now())) {
    log::Warn(message, {{"request-id", id_},
                        {"path", request_.raw_path},
                        {"error", error.message},
                        {"left-out", *left_out}});
  }
}

}  // namespace cairn::s3
