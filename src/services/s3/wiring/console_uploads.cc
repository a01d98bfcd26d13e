#include "src/services/s3/wiring/console_uploads.h"

#include <algorithm>
#include <map>
#include <memory>
#include <tuple>
#include <utility>

#include "src/base/invalid.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/limits.h"
#include "src/services/s3/protocol/names.h"
#include "src/services/s3/protocol/xml.h"
#include "src/services/s3/wiring/console_calls.h"
#include "src/store/auth/login/base64.h"

namespace cairn::s3 {
namespace {

Status StatusOfAnswer(const Result<ClientAnswer>& answer) {
  if (!answer.ok() || answer->status < 300) return answer.status();
  XmlElement error;
  std::ignore = ParseXml(answer->body, "Error", &error);
  const std::string why(error.TextOf("Message").value_or("the gateway has refused this"));
  if (answer->status == 412) return {StatusCode::kAlreadyExists, "this object exists already"};
  // The gateway's text is about an access key, of which the user knows nothing.
  if (error.TextOf("Code") == "AccessDenied") return console::NoRight("do this here");
  const bool may_pass = answer->status == 408 || answer->status == 500 || answer->status == 503;
  return {may_pass ? StatusCode::kUnavailable : StatusCode::kFailedPrecondition, why};
}

bool FitsHeader(std::string_view text) {
  return std::ranges::all_of(text, [](uint8_t c) { return c >= ' ' && c <= '~'; });
}

// The names are checked here, because other paths would mean other operations.
Result<ClientRequest> BucketRequest(const char* method, const console::ConsoleRequest& request) {
  if (const MaybeError error = CheckBucketName(request.Get("target")))
    return Invalid(error->message);
  return ClientRequest{method, '/' + request.Get("target")};
}

Result<ClientRequest> ObjectRequest(const char* method, const console::ConsoleRequest& request) {
  Result<ClientRequest> made = BucketRequest(method, request);
  if (!made.ok()) return made;
  if (const MaybeError error = CheckKey(request.Get("key"))) return Invalid(error->message);
  made->path += '/' + request.Get("key");
  const std::string type = request.Get("type");
  if (!FitsHeader(type)) return Invalid("the content type must be printable ASCII");
  if (!type.empty()) made->headers.emplace_back("content-type", type);
  if (request.Number("only_new") != 0) made->headers.emplace_back("if-none-match", "*");
  return made;
}

class GatewayCalls {
 public:
  GatewayCalls(const InnerPort& port, std::string region)
      : port_(port), region_(std::move(region)) {}

  console::ConsoleAnswer ChangeBucket(bool makes, ConsoleVisit& visit) const {
    const Result<ClientRequest> asked = BucketRequest(makes ? "PUT" : "DELETE", visit.request);
    if (!asked.ok()) co_return asked.status();
    bool existed = false;
    if (makes) {
      const Status acts = co_await ActAsDefaultAccount(visit);
      if (!acts.ok()) co_return acts;
      // As at Amazon, the gateway says Ok if the bucket exists, and changes nothing.
      const ClientRequest look{"GET", asked->path, {{"location", ""}}};
      const Result<std::string> found = co_await Ask(visit, look, "");
      existed = found.ok();
    }
    const Result<std::string> answer = co_await Ask(visit, *asked, "");
    if (!answer.ok()) co_return answer;
    if (existed) co_return Status(StatusCode::kAlreadyExists, "this bucket exists already");
    co_return JsonObject().End();
  }

  console::ConsoleAnswer SetVersioning(ConsoleVisit& visit) const {
    Result<ClientRequest> asked = BucketRequest("PUT", visit.request);
    if (!asked.ok()) co_return asked.status();
    asked->query.emplace_back("versioning", "");
    XmlWriter xml("VersioningConfiguration");
    xml.Text("Status", visit.request.Get("state"));
    const std::string body = xml.Finish();
    const Result<std::string> answer = co_await Ask(visit, *asked, body);
    if (!answer.ok()) co_return answer;
    co_return JsonObject().End();
  }

  // Copies an older version onto its key.
  console::ConsoleAnswer RestoreVersion(ConsoleVisit& visit) const {
    Result<ClientRequest> asked = ObjectRequest("PUT", visit.request);
    if (!asked.ok()) co_return asked.status();
    const std::string version = visit.request.Get("version");
    if (version.empty() || !FitsHeader(version))
      co_return Invalid("the version id does not come from here");
    asked->headers.emplace_back(
        "x-amz-copy-source", PercentEncoded(asked->path, UrlPart::kPath) + "?versionId=" + version);
    const Result<std::string> answer = co_await Ask(visit, *asked, "");
    if (!answer.ok()) co_return answer;
    co_return JsonObject().End();
  }

  console::ConsoleAnswer BeginParts(ConsoleVisit& visit) const {
    Result<ClientRequest> asked = ObjectRequest("POST", visit.request);
    if (!asked.ok()) co_return asked.status();
    asked->query.emplace_back("uploads", "");
    const Result<std::string> answer = co_await Ask(visit, *asked, "");
    if (!answer.ok()) co_return answer;
    XmlElement begun;
    std::ignore = ParseXml(*answer, "InitiateMultipartUploadResult", &begun);
    co_return JsonObject().Text("upload", begun.TextOf("UploadId").value_or("")).End();
  }

  // `etags` are those of all parts, with blanks between.
  console::ConsoleAnswer EndParts(bool completes, ConsoleVisit& visit) const {
    Result<ClientRequest> asked = ObjectRequest(completes ? "POST" : "DELETE", visit.request);
    if (!asked.ok()) co_return asked.status();
    if (visit.request.Get("upload").empty()) co_return Invalid("the upload's id is missing");
    asked->query.emplace_back("uploadId", visit.request.Get("upload"));
    const std::string parts = completes ? ListOfParts(visit.request.Get("etags")) : "";
    const Result<std::string> answer = co_await Ask(visit, *asked, parts);
    if (!answer.ok()) co_return answer;
    co_return JsonObject().End();
  }

  // An object or a part is larger than a call may be, so its PUT stays open between calls. Each
  // brings the bytes from `offset` on, and gets the `transfer` for the next; the last gets the ETag.
  // `stores`: this piece ends a whole object, so the audit log counts the call as a change.
  console::ConsoleAnswer SendPiece(bool stores, ConsoleVisit& visit) {
    const console::ConsoleRequest& request = visit.request;
    std::string bytes = std::move(visit.request.parameters["bytes"]);
    std::unique_ptr<Transfer> transfer;
    std::string head;
    if (request.Number("offset") == 0) {
      Result<ClientRequest> asked = PutOf(request);
      if (!asked.ok()) co_return asked.status();
      const Status acts = co_await ActAsOwner(visit);
      if (!acts.ok()) co_return acts;
      if (Status s = MakeRoom(request.user); !s.ok()) co_return s;
      transfer = std::make_unique<Transfer>(port_, request);
      head = HeadOf(visit, *std::move(asked), transfer->size);
    } else {
      transfer = Resume(request);
      if (transfer == nullptr)
        co_return Status(StatusCode::kUnavailable, "the upload has paused for too long");
    }
    transfer->sent += bytes.size();
    const bool last = transfer->sent == transfer->size;
    if (transfer->sent > transfer->size || stores != (last && !transfer->is_part))
      co_return Invalid("the piece does not fit its upload");
    bytes.insert(0, head);
    co_await transfer->put.Send(std::move(bytes), last);
    if (const auto& answer = transfer->put.outcome()) {
      if (Status s = StatusOfAnswer(*answer); !s.ok()) co_return s;
      co_return JsonObject().Text("etag", (*answer)->Header("etag").value_or("")).End();
    }
    const uint64_t id = port_.executor().random().Next();
    waiting_[id] = std::move(transfer);
    co_return JsonObject().Text("transfer", std::to_string(id)).End();
  }

 private:
  struct Transfer {
    Transfer(const InnerPort& port, const console::ConsoleRequest& request)
        : user(request.user),
          bucket(request.Get("target")),
          key(request.Get("key")),
          is_part(!request.Get("upload").empty()),
          size(request.Number("size")),
          put(port, request.peer, request.tls) {}

    const auth::Caller user;
    const std::string bucket, key;
    const bool is_part;
    const uint64_t size;
    uint64_t sent = 0;
    InnerRequest put;
  };

  static std::string ListOfParts(std::string_view etags) {
    XmlWriter xml("CompleteMultipartUpload");
    uint64_t number = 0;
    for (const std::string_view etag : Split(etags, ' ')) {
      xml.Open("Part").Number("PartNumber", ++number).Text("ETag", etag).Close();
      if (number > kMaxParts) break;  // the gateway refuses that
    }
    return xml.Finish();
  }

  static Result<ClientRequest> PutOf(const console::ConsoleRequest& request) {
    Result<ClientRequest> asked = ObjectRequest("PUT", request);
    if (asked.ok() && !request.Get("upload").empty())
      asked->query = {{"partNumber", request.Get("part")}, {"uploadId", request.Get("upload")}};
    return asked;
  }

  std::string HeadOf(const ConsoleVisit& visit, ClientRequest asked, uint64_t body_bytes) const {
    const std::string& token = visit.caller.session_token();
    if (!token.empty()) asked.headers.emplace_back("x-amz-security-token", auth::ToBase64(token));
    Signer signer({"console.invalid", visit.caller.access_key(), visit.secret, region_});
    const int64_t now = port_.executor().UnixNanos() / 1'000'000'000;
    return signer.Head(std::move(asked), body_bytes, Digest(), now);
  }

  // Gives the answer's body.
  console::ConsoleAnswer Ask(ConsoleVisit& visit, const ClientRequest& asked,
                             std::string body) const {
    const Status acts = co_await ActAsOwner(visit);
    if (!acts.ok()) co_return acts;
    InnerRequest inner(port_, visit.request.peer, visit.request.tls);
    body.insert(0, HeadOf(visit, asked, body.size()));
    co_await inner.Send(std::move(body), /*last=*/true);
    const Result<ClientAnswer> answer = inner.outcome().value_or(ClientAnswer{.status = 500});
    if (Status s = StatusOfAnswer(answer); !s.ok()) co_return s;
    co_return answer->body;
  }

  // The gateway ends a PUT whose body stalls, so those of a closed page go here.
  Status MakeRoom(const auth::Caller& user) {
    constexpr int kMostOfUser = 16;
    std::erase_if(waiting_,
                  [](const auto& each) { return each.second->put.outcome().has_value(); });
    const auto is_own = [&](const auto& each) { return each.second->user.name == user.name; };
    if (std::ranges::count_if(waiting_, is_own) < kMostOfUser) return OkStatus();
    return {StatusCode::kResourceExhausted, "too many of your uploads are open; try again"};
  }

  // Null unless the piece is the next one of this user's transfer.
  std::unique_ptr<Transfer> Resume(const console::ConsoleRequest& request) {
    const auto found = waiting_.find(request.Number("transfer"));
    if (found == waiting_.end()) return nullptr;
    const Transfer& known = *found->second;
    if (known.user != request.user || known.bucket != request.Get("target") ||
        known.key != request.Get("key") || known.sent != request.Number("offset"))
      return nullptr;
    return std::move(waiting_.extract(found).mapped());
  }

  const InnerPort& port_;
  const std::string region_;
  std::map<uint64_t, std::unique_ptr<Transfer>> waiting_;  // for their next piece
};

}  // namespace

void AddGatewayCalls(const InnerPort& port, const std::string& region,
                     console::ConsoleCalls& calls) {
  constexpr console::ConsoleCall kBucketsCreate{"buckets/create", "target", console::Level::kWhole,
                                                audit::Kind::kChange};
  constexpr console::ConsoleCall kBucketsDelete{"buckets/delete", "target", console::Level::kWhole,
                                                audit::Kind::kChange};
  constexpr console::ConsoleCall kBucketsVersioning{"buckets/versioning", "target state",
                                                    console::Level::kWhole, audit::Kind::kChange};
  constexpr console::ConsoleCall kObjectsRestore{"objects/restore", "target key version",
                                                 console::Level::kWrite, audit::Kind::kChange};
  constexpr console::ConsoleCall kObjectsPut{
      "objects/put", "target key type only_new upload part size offset transfer bytes",
      console::Level::kWrite, audit::Kind::kChange};
  constexpr console::ConsoleCall kObjectsComplete{"objects/complete",
                                                  "target key type only_new upload etags",
                                                  console::Level::kWrite, audit::Kind::kChange};
  // These change no object.
  constexpr console::ConsoleCall kObjectsSend{
      "objects/send", "target key type only_new upload part size offset transfer bytes",
      console::Level::kWrite, audit::Kind::kAccess};
  constexpr console::ConsoleCall kObjectsBegin{"objects/begin", "target key type only_new",
                                               console::Level::kWrite, audit::Kind::kAccess};
  constexpr console::ConsoleCall kObjectsAbort{"objects/abort", "target key type only_new upload",
                                               console::Level::kWrite, audit::Kind::kAccess};

  const auto gateway = std::make_shared<GatewayCalls>(port, region);
  const auto handler = [&](auto method, auto... flag) {
    return OnDataLoop(calls, std::bind_front(method, gateway, flag...));
  };
  calls.Add(kBucketsCreate, handler(&GatewayCalls::ChangeBucket, true));
  calls.Add(kBucketsDelete, handler(&GatewayCalls::ChangeBucket, false));
  calls.Add(kBucketsVersioning, handler(&GatewayCalls::SetVersioning));
  calls.Add(kObjectsRestore, handler(&GatewayCalls::RestoreVersion));
  calls.Add(kObjectsPut, handler(&GatewayCalls::SendPiece, true));
  calls.Add(kObjectsComplete, handler(&GatewayCalls::EndParts, true));
  calls.Add(kObjectsSend, handler(&GatewayCalls::SendPiece, false));
  calls.Add(kObjectsBegin, handler(&GatewayCalls::BeginParts));
  calls.Add(kObjectsAbort, handler(&GatewayCalls::EndParts, false));
}

}  // namespace cairn::s3
