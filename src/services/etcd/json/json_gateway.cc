#include "src/services/etcd/json/json_gateway.h"

#include <array>
#include <boost/beast/http/status.hpp>
#include <memory>
#include <optional>
#include <utility>

#include "proto/etcd/auth.pb.h"
#include "proto/etcd/election.pb.h"
#include "proto/etcd/lock.pb.h"
#include "proto/etcd/rpc.pb.h"
#include "src/base/check.h"
#include "src/base/proto.h"
#include "src/base/quoted.h"
#include "src/services/etcd/json/json_decoder.h"
#include "src/services/etcd/state/range/range_answer.h"
#include "src/services/frontend/etcd/metadata.h"

namespace cairn::etcd {
namespace {

constexpr std::string_view kJson = "application/json";
constexpr std::string_view kText = "text/plain; charset=utf-8";
// A body up to this size is read in one step. Larger ones take several, and other requests are
// served in between.
constexpr size_t kStepBytes = 16 << 10;
// The limit for all bodies that are copied to be read in steps. A single body may be larger.
constexpr size_t kMaxHeldBytes = 128 << 20;

// A method and its path below /v3. Methods without a path are not offered. If a method is not
// registered with the server, the answer is UNIMPLEMENTED.
struct PathOf {
  std::string_view method;
  std::string_view path;
};

constexpr PathOf kPaths[] = {
    {"etcdserverpb.KV.Range", "/kv/range"},
    {"etcdserverpb.KV.Put", "/kv/put"},
    {"etcdserverpb.KV.DeleteRange", "/kv/deleterange"},
    {"etcdserverpb.KV.Txn", "/kv/txn"},
    {"etcdserverpb.KV.Compact", "/kv/compaction"},
    {"etcdserverpb.Watch.Watch", "/watch"},
    {"etcdserverpb.Lease.LeaseGrant", "/lease/grant"},
    {"etcdserverpb.Lease.LeaseRevoke", "/lease/revoke"},
    {"etcdserverpb.Lease.LeaseRevoke", "/kv/lease/revoke"},
    {"etcdserverpb.Lease.LeaseKeepAlive", "/lease/keepalive"},
    {"etcdserverpb.Lease.LeaseTimeToLive", "/lease/timetolive"},
    {"etcdserverpb.Lease.LeaseTimeToLive", "/kv/lease/timetolive"},
    {"etcdserverpb.Lease.LeaseLeases", "/lease/leases"},
    {"etcdserverpb.Lease.LeaseLeases", "/kv/lease/leases"},
    {"etcdserverpb.Cluster.MemberAdd", "/cluster/member/add"},
    {"etcdserverpb.Cluster.MemberRemove", "/cluster/member/remove"},
    {"etcdserverpb.Cluster.MemberUpdate", "/cluster/member/update"},
    {"etcdserverpb.Cluster.MemberList", "/cluster/member/list"},
    {"etcdserverpb.Cluster.MemberPromote", "/cluster/member/promote"},
    {"etcdserverpb.Maintenance.Alarm", "/maintenance/alarm"},
    {"etcdserverpb.Maintenance.Status", "/maintenance/status"},
    {"etcdserverpb.Maintenance.Defragment", "/maintenance/defragment"},
    {"etcdserverpb.Maintenance.Hash", "/maintenance/hash"},
    {"etcdserverpb.Maintenance.HashKV", "/maintenance/hashkv"},
    {"etcdserverpb.Maintenance.Snapshot", "/maintenance/snapshot"},
    {"etcdserverpb.Maintenance.MoveLeader", "/maintenance/transfer-leadership"},
    {"etcdserverpb.Maintenance.Downgrade", "/maintenance/downgrade"},
    {"etcdserverpb.Auth.AuthEnable", "/auth/enable"},
    {"etcdserverpb.Auth.AuthDisable", "/auth/disable"},
    {"etcdserverpb.Auth.AuthStatus", "/auth/status"},
    {"etcdserverpb.Auth.Authenticate", "/auth/authenticate"},
    {"etcdserverpb.Auth.UserAdd", "/auth/user/add"},
    {"etcdserverpb.Auth.UserGet", "/auth/user/get"},
    {"etcdserverpb.Auth.UserList", "/auth/user/list"},
    {"etcdserverpb.Auth.UserDelete", "/auth/user/delete"},
    {"etcdserverpb.Auth.UserChangePassword", "/auth/user/changepw"},
    {"etcdserverpb.Auth.UserGrantRole", "/auth/user/grant"},
    {"etcdserverpb.Auth.UserRevokeRole", "/auth/user/revoke"},
    {"etcdserverpb.Auth.RoleAdd", "/auth/role/add"},
    {"etcdserverpb.Auth.RoleGet", "/auth/role/get"},
    {"etcdserverpb.Auth.RoleList", "/auth/role/list"},
    {"etcdserverpb.Auth.RoleDelete", "/auth/role/delete"},
    {"etcdserverpb.Auth.RoleGrantPermission", "/auth/role/grant"},
    {"etcdserverpb.Auth.RoleRevokePermission", "/auth/role/revoke"},
    {"v3lockpb.Lock.Lock", "/lock/lock"},
    {"v3lockpb.Lock.Unlock", "/lock/unlock"},
    {"v3electionpb.Election.Campaign", "/election/campaign"},
    {"v3electionpb.Election.Proclaim", "/election/proclaim"},
    {"v3electionpb.Election.Leader", "/election/leader"},
    {"v3electionpb.Election.Observe", "/election/observe"},
    {"v3electionpb.Election.Resign", "/election/resign"},
};

const google::protobuf::MethodDescriptor* FindMethod(std::string_view name) {
  // Naming the files here makes sure that they are linked and known to the pool.
  static const google::protobuf::FileDescriptor* const kFiles[] = {
      etcdserverpb::RangeRequest::descriptor()->file(), v3lockpb::LockRequest::descriptor()->file(),
      v3electionpb::CampaignRequest::descriptor()->file()};
  return kFiles[0]->pool()->FindMethodByName(std::string(name));
}

std::string ErrorJson(const Status& status) {
  std::string text = "{\"error\":";
  AppendJsonString(status.message(), &text);
  text += ",\"message\":";
  AppendJsonString(status.message(), &text);
  return text + ",\"code\":" + std::to_string(static_cast<int>(status.code())) + "}";
}

std::string StreamErrorJson(const Status& status) {
  const int http_status = HttpStatusOf(status.code());
  std::string text =
      "{\"error\":{\"grpc_code\":" + std::to_string(static_cast<int>(status.code())) +
      ",\"http_code\":" + std::to_string(http_status) + ",\"message\":";
  AppendJsonString(status.message(), &text);
  text += ",\"http_status\":";
  const auto reason = obsolete_reason(static_cast<boost::beast::http::status>(http_status));
  AppendJsonString({reason.data(), reason.size()}, &text);
  return text + "}}\n";
}

// A watch continues after the end of its body. If the body asked for nothing, no answer would ever
// come.
bool AsksForAnswers(const std::string& watch_request) {
  ProtoReader reader(watch_request);
  while (reader.Next()) {
    const uint32_t field = reader.key() >> 3;
    if (field == etcdserverpb::WatchRequest::kCreateRequestFieldNumber ||
        field == etcdserverpb::WatchRequest::kProgressRequestFieldNumber) {
      return true;
    }
  }
  return false;
}

}  // namespace

int HttpStatusOf(StatusCode code) {
  switch (code) {
    case StatusCode::kOk:
      return 200;
    case StatusCode::kCancelled:
      return 408;
    case StatusCode::kInvalidArgument:
    case StatusCode::kFailedPrecondition:
    case StatusCode::kOutOfRange:
      return 400;
    case StatusCode::kDeadlineExceeded:
      return 504;
    case StatusCode::kNotFound:
      return 404;
    case StatusCode::kAlreadyExists:
    case StatusCode::kAborted:
      return 409;
    case StatusCode::kPermissionDenied:
      return 403;
    case StatusCode::kUnauthenticated:
      return 401;
    case StatusCode::kResourceExhausted:
      return 429;
    case StatusCode::kUnimplemented:
      return 501;
    case StatusCode::kUnavailable:
      return 503;
    default:
      return 500;
  }
}

// One request, from its body to the last byte of its answer. The HTTP call owns it, so it ends when
// the client disconnects. That also cancels the inner call.
class JsonGateway::Call final : public http::AnswerMaker,
                                private http::LocalReceiver,
                                private frontend::SlicedWork {
 public:
  Call(JsonGateway& gateway, const Route& route, http::HttpCall call)
      : frontend::SlicedWork(gateway.slices_),
        gateway_(gateway),
        held_bytes_(gateway.held_bytes_),
        route_(route),
        call_(std::move(call)),
        encoder_(*route.response) {}
  ~Call() override { *held_bytes_ -= body_.size(); }

  void Run(const http::HttpRequest& request) {
    peer_ = request.peer;
    site_ = request.site;
    for (const Metadata name : {kAuthorization, kFence, kRequestId}) {
      metadata_[name] = request.metadata[name];
    }
    if (request.body_stays || request.body.size() <= kStepBytes) {
      decoder_.emplace(*route_.request, request.body, request.body_whole);
      return Read();
    }
    size_t& held = *held_bytes_;
    if (held > 0 && held + request.body.size() > kMaxHeldBytes) {
      return OnDone({StatusCode::kUnavailable, "too many large requests at a time; try again"});
    }
    held += request.body.size();
    body_ = request.body;
    decoder_.emplace(*route_.request, body_);
    Read();
  }

  void OnBody(std::string_view body, bool whole) override {
    if (done_) return;
    decoder_->Grow(body, whole);
    Read();
  }

  void OnDrained() override {
    if (local_ != nullptr) local_->Drained();
  }

 private:
  void Read() {
    if (decoder_->unread_bytes() > kStepBytes) return Continue();
    while (ReadOn()) {
    }
  }

  bool RunSlice() override {
    TimeSlice slice(queue().executor(), frontend::SliceQueue::kSlice);
    bool more = true;
    while (more && !slice.Over()) more = ReadOn();
    return more;
  }

  // Reads a step of the body and passes on a message that it completes. Returns false when there is
  // nothing more to read.
  bool ReadOn() {
    if (done_ || asked_all_) return false;
    std::string message;
    const auto found = decoder_->Read(kStepBytes, &message);
    if (!found.ok()) return Refuse(found.status());
    if (*found == JsonDecoder::Found::kNothingYet) return true;
    if (*found == JsonDecoder::Found::kMoreToCome) return false;
    const bool end = *found == JsonDecoder::Found::kEnd;
    if (route_.watch && !end) asks_ = asks_ || AsksForAnswers(message);
    if (route_.watch && end && !asks_) return Refuse(AsksForNothing());
    // Decode the first message before starting the call, so that an invalid body starts nothing.
    if (local_ == nullptr && !Start()) return false;
    // As in grpc-gateway, a missing body is an empty message, and everything after the first
    // message is ignored.
    if (!end || !route_.request_stream) local_->Send(message);
    if (done_) return false;
    if (!end && route_.request_stream) return true;
    asked_all_ = true;
    local_->HalfClose();
    return false;
  }

  bool Start() {
    http::CallInfo info;
    info.path = route_.method;
    info.peer = peer_;
    info.site = site_;
    info.metadata = metadata_;
    auto local = gateway_.server_.StartLocal(info, this);
    if (!local.ok()) return Refuse(local.status());
    local_ = *std::move(local);
    return true;
  }

  Status AsksForNothing() const {
    std::string why = R"(json: this asks for no watch; send {"create_request":{"key":"..."}})";
    if (const std::string& name = decoder_->unknown_name(); !name.empty()) {
      why += ", and not within " + Quoted(name);
    }
    return {StatusCode::kInvalidArgument, why};
  }

  bool Refuse(const Status& why) {
    if (!done_) local_.reset();
    OnDone(why);
    return false;
  }

  size_t OnMessage(std::string message) override {
    if (!route_.response_stream) {
      unary_.clear();
      CHECK(AppendJson(*route_.response, message, &unary_), "our own answers are well-formed");
      return 0;
    }
    std::string line = "{\"result\":";
    line.reserve(message.size() * 3 / 2 + 32);
    CHECK(AppendJson(*route_.response, message, &line), "our own answers are well-formed");
    line += "}\n";
    Begin();
    return call_.Send(std::move(line));
  }
  void OnBegin(uint64_t) override { Begin(); }
  size_t OnPiece(std::string piece) override {
    std::string text;
    text.reserve(piece.size() * 3 / 2);
    CHECK(encoder_.Add(piece, &text), "our own answers are well-formed");
    return text.empty() ? call_.unsent_bytes() : call_.Send(std::move(text));
  }
  size_t unsent_bytes() const override { return call_.unsent_bytes(); }
  // Base64 and the names of fields make the text longer.
  bool HasRoom(size_t bytes) override { return call_.HasRoom(bytes * 3 / 2); }
  bool Reserve(size_t bytes) override { return call_.Reserve(bytes); }

  void OnDone(const Status& status) override {
    if (std::exchange(done_, true)) return;
    if (route_.response_stream) {
      if (!status.ok()) Begin(HttpStatusOf(status.code())), call_.Send(StreamErrorJson(status));
      Begin();
      return call_.End();
    }
    if (!begun_) {
      return status.ok() ? call_.Reply(200, kJson, std::move(unary_))
                         : call_.Reply(HttpStatusOf(status.code()), kJson, ErrorJson(status));
    }
    if (!status.ok()) return call_.Break();  // the status is already sent
    std::string text;
    CHECK(encoder_.End(&text), "our own answers are well-formed");
    call_.Send(std::move(text));
    call_.End();
  }

  void Begin(int http_status = 200) {
    if (!std::exchange(begun_, true)) call_.Begin(http_status, kJson);
  }

  JsonGateway& gateway_;
  // Shared, because calls may outlive the gateway.
  const std::shared_ptr<size_t> held_bytes_;
  const Route& route_;
  http::HttpCall call_;
  std::string peer_, site_;
  // What etcd's gateway passes on, which is the Authorization header, and the fence.
  std::array<std::string, kMetadataNames.size()> metadata_;
  // A copy of the body, if reading takes several steps and the original does not live that long.
  std::string body_;
  std::optional<JsonDecoder> decoder_;
  bool asks_ = false;       // for a watch: the body asked for something that is answered
  bool asked_all_ = false;  // no more of the body is read
  JsonEncoder encoder_;
  std::string unary_;  // the answer, until the call has ended
  bool begun_ = false;
  bool done_ = false;
  std::unique_ptr<http::LocalCall> local_;
};

JsonGateway::JsonGateway(http::Server& server, std::shared_ptr<frontend::SliceQueue> slices)
    : server_(server), slices_(std::move(slices)) {
  for (const PathOf& entry : kPaths) {
    const auto* method = FindMethod(entry.method);
    CHECK(method != nullptr, "no such method: " + std::string(entry.method));
    std::string path =
        "/" + std::string(method->service()->full_name()) + "/" + std::string(method->name());
    routes_.emplace(entry.path, Route{std::move(path), schema_.Of(method->input_type()),
                                      schema_.Of(method->output_type()), method->client_streaming(),
                                      method->server_streaming(), entry.path == "/watch"});
  }
  const auto serve = [this](const http::HttpRequest& request, http::HttpCall call) {
    Serve(request, std::move(call));
  };
  for (const char* prefix : {"/v3", "/v3beta"}) {
    server.HandleHttp(std::string(prefix) + "/", serve);
    for (const auto& [path, route] : routes_) {
      if (route.request_stream) server.HandleHttpStream(prefix + path, serve);
    }
  }
}

void JsonGateway::Serve(const http::HttpRequest& request, http::HttpCall call) {
  const auto route = routes_.find(request.path.substr(request.path.find('/', 1)));
  if (route == routes_.end()) return call.Reply(404, kText, "Not Found\n");
  if (request.method == "OPTIONS") return call.Reply(200, {}, {});
  if (request.method != "POST") return call.Reply(405, kText, "Method Not Allowed\n");
  auto made = std::make_unique<Call>(*this, route->second, call);
  Call& running = *made;
  call.Attach(std::move(made));
  running.Run(request);
}

}  // namespace cairn::etcd
