#include "src/services/zookeeper/api/request_audit.h"

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "src/base/audit.h"
#include "src/base/json.h"
#include "src/base/text.h"
#include "src/services/zookeeper/tree/operation.h"

namespace cairn::zookeeper {
namespace {

constexpr size_t kMostAudited = 64;  // paths of a multi, and entries of an ACL

struct AuditedOp {
  Op op;
  std::string_view name;
  bool has_path = true;
};
// clang-format off
constexpr auto kAuditedOps = std::to_array<AuditedOp>({
    {Op::kCreate, "create"}, {Op::kCreate2, "create"}, {Op::kCreateContainer, "create"},
    {Op::kCreateTtl, "create"}, {Op::kDelete, "delete"}, {Op::kExists, "exists"},
    {Op::kGetData, "getData"}, {Op::kSetData, "setData"}, {Op::kGetAcl, "getAcl"},
    {Op::kSetAcl, "setAcl"}, {Op::kGetChildren, "getChildren"}, {Op::kGetChildren2, "getChildren"},
    {Op::kSync, "sync"}, {Op::kCheck, "check"}, {Op::kCheckWatches, "checkWatches"},
    {Op::kRemoveWatches, "removeWatches"}, {Op::kAddWatch, "addWatch"},
    {Op::kGetEphemerals, "getEphemerals"}, {Op::kGetAllChildrenNumber, "getAllChildrenNumber"},
    {Op::kImportNode, "importNode"}, {Op::kImportBegin, "importBegin", false},
    {Op::kImportEnd, "importEnd", false}, {Op::kMulti, "multi", false},
    {Op::kMultiRead, "multiRead", false}, {Op::kReconfig, "reconfig", false},
    {Op::kAuth, "auth", false}, {Op::kSasl, "sasl", false}, {Op::kWhoAmI, "whoAmI", false},
    {Op::kSetWatches, "setWatches", false}, {Op::kSetWatches2, "setWatches", false},
    {Op::kCloseSession, "closeSession", false}});
// clang-format on

// The id of the scheme digest ends with a hash of the password.
std::string ShownId(std::string_view scheme, std::string_view id) {
  return std::string(scheme) + ':' +
         std::string(scheme == "digest" ? id.substr(0, id.find(':')) : id);
}

// The reply to a multi has no error of its own.
Error ErrorInMulti(Op op, JuteReader results) {
  for (;;) {
    const MultiHeader header = ReadMultiHeader(results);
    if (header.done || !results.ok()) return Error::kOk;
    if (header.op == Op::kError) {
      const Error error{results.Int()};
      if (op == Op::kMulti ? error != Error::kOk : error == Error::kNoAuth) return error;
    } else if (header.op == Op::kGetData) {
      results.Buffer();
      ReadStat(results);
    } else if (header.op == Op::kGetChildren) {
      for (size_t n = results.Count(); n > 0; --n) results.String();
    } else {
      return Error::kOk;
    }
  }
}

AuditedOp RowOf(Op op) {
  const auto found = std::ranges::find(kAuditedOps, op, &AuditedOp::op);
  return found != kAuditedOps.end() ? *found : AuditedOp{op, "unknown", false};
}

// `visit` gets each request that `replies` answers, its error, and the size of its reply.
void ForEachAnswered(Connection& connection, std::string_view replies, auto visit) {
  for (JuteReader requests(connection.inbox().frames()), all(replies); !all.rest().empty();) {
    const Request request = ReadRequest(requests.String());
    const std::string_view bytes = all.String();
    JuteReader reply(bytes);
    Error error = ReadReplyHeader(reply).error;
    if (error == Error::kOk && (request.op == Op::kMulti || request.op == Op::kMultiRead))
      error = ErrorInMulti(request.op, reply);
    visit(request, error, bytes.size());
  }
}

std::string DetailsOf(const Request& request) {
  JuteReader r(request.body);
  std::vector<std::string> items;
  if (request.op == Op::kReconfig) {
    JsonObject json;
    for (const char* name : {"joining", "leaving", "members"}) json.Text(name, r.String());
    return json.End();
  }
  if (request.op == Op::kSetAcl) {
    r.String();
    for (size_t n = std::min(r.Count(), kMostAudited); n > 0 && r.ok(); --n) {
      const AclEntry entry = ReadAclEntry(r);
      items.push_back(
          Quoted(ShownId(entry.scheme, entry.id) + ':' + std::to_string(entry.permissions)));
    }
    return JsonObject().List("acl", items).End();
  }
  if (request.op != Op::kMulti && request.op != Op::kMultiRead) return {};
  while (items.size() < kMostAudited) {
    const MultiHeader header = ReadMultiHeader(r);
    if (header.done || !r.ok()) break;
    items.push_back(
        Quoted(request.op == Op::kMulti ? ReadOperation(header.op, r).path : r.String()));
    if (request.op == Op::kMultiRead) r.Bool();
  }
  return JsonObject().List("keys", items).End();
}

}  // namespace

void AuditRequest(Connection& connection, const Caller& caller, const Request& request,
                  Error error) {
  const Op op = request.op;
  const bool changes =
      op == Op::kSetAcl || op == Op::kReconfig || op == Op::kImportBegin || op == Op::kImportEnd;
  audit::Kind kind = changes && error == Error::kOk ? audit::Kind::kChange : audit::Kind::kAccess;
  if (error == Error::kNoAuth || error == Error::kAuthFailed || error == Error::kSaslRequired)
    kind = audit::Kind::kRefusal;
  if (!audit::Wants(kind)) return;
  const AuditedOp row = RowOf(op);
  std::vector<std::string> users;
  for (const Identity& identity : caller.identities) {
    if (identity.scheme != "ip" && identity.scheme != "x509")
      users.push_back(ShownId(identity.scheme, identity.id));
  }
  audit::Write(kind, {.service = "zookeeper",
                      .call = row.name,
                      .user = !caller.user.name.empty() ? caller.user.name : Join(users, ","),
                      .certificate = connection.stream().PeerCommonName(),
                      .peer = connection.peer(),
                      .key = row.has_path ? JuteReader(request.body).String() : "",
                      .request = DetailsOf(request),
                      .error = error == Error::kOk ? "" : std::to_string(static_cast<int>(error))});
}

void AuditReplies(Connection& connection, const Caller& caller, std::string_view replies) {
  if (!audit::Wants(audit::Kind::kRefusal)) return;
  ForEachAnswered(connection, replies, [&](const Request& request, Error error, size_t) {
    AuditRequest(connection, caller, request, error);
  });
}

void MeterReplies(Connection& connection, traffic::Pass& pass, env::Time now,
                  std::string_view replies) {
  uint64_t unpaid = 0;  // the first has paid before it began
  ForEachAnswered(connection, replies, [&](const Request& request, Error error, size_t sent) {
    pass.Pay({std::exchange(unpaid, 1), request.body.size() + sent});
    if (!pass.watched()) return;
    const AuditedOp row = RowOf(request.op);
    const std::string_view path = row.has_path ? JuteReader(request.body).String() : "/";
    const bool failed =
        error != Error::kOk && (request.op != Op::kExists || error != Error::kNoNode);
    pass.Record({.service = traffic::Service::kZooKeeper,
                 .call = row.name,
                 .client = connection.peer(),
                 .target = path.substr(0, path.find('/', 1)),
                 .key = path,
                 .error = failed ? "error " + std::to_string(static_cast<int>(error)) : "",
                 .received = request.body.size(),
                 .sent = sent,
                 .took = (now - connection.inbox().arrival()).count()});
  });
}

}  // namespace cairn::zookeeper
