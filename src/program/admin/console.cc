#include "src/program/admin/console.h"

#include <utility>
#include <vector>

#include "src/base/audit.h"
#include "src/net/http/allowed_hosts.h"
#include "src/services/etcd/api/calls/metadata.h"
#include "src/services/etcd/json/json_gateway.h"

namespace cairn::admin {
namespace {

// A user with the right to one prefix cannot list its parents, so the page leads there.
frontend::ConsoleAnswer DescribeUser(member::HostView& host,
                                     const frontend::ConsoleRequest& request) {
  const auth::Directory& users = host.group().directory();
  std::vector<std::string> readable;
  if (!request.root) {
    for (const std::string& name : users.FindUser(request.user.name)->roles) {
      const auth::Role* const role = users.FindRole(name);
      if (role == nullptr) continue;
      for (const auth::Permission& right : role->permissions) {
        if (right.access == auth::Access::kWrite) continue;
        readable.push_back(frontend::JsonObject()
                               .Bytes("key", right.key)
                               .Bool("single", right.range_end.empty())
                               .End());
      }
    }
  }
  co_return frontend::JsonObject()
      .Text("name", request.user.name)
      .Bool("root", request.root)
      .Bool("closed", users.closed())
      .List("readable", readable)
      .End();
}

}  // namespace

void ReplyError(int status, std::string_view why, http::HttpCall& call) {
  call.Reply(status, "application/json", "{\"error\":" + Quoted(why) + "}\n");
}

Console::Console(member::HostView& host, bool tls) : tls_(tls), calls_(host) {
  calls_.AddRead("me", std::bind_front(DescribeUser, std::ref(host)));
}

void Console::Serve(const http::HttpRequest& request, const auth::Caller& user,
                    http::HttpCall call) {
  constexpr int kMostOfUser = 16;
  constexpr env::Duration kTimeout = env::seconds(7);
  if (request.method != "POST") return ReplyError(405, "use POST", call);
  // A browser adds a certificate by itself, and an open cluster needs no proof at all. But it lets
  // no other site send this header, not even one of --cors. DNS rebinding gets no login.
  if (request.metadata[etcd::kClientApiVersion] != "console" ||
      (user.name.empty() && request.query != http::kOwnHostQuery)) {
    return ReplyError(403, "only the console's own pages may make this call", call);
  }
  const std::string name(request.path.substr(kFolder.size()));
  if (!calls_.all.contains(name))
    return ReplyError(404, "this member does not run that service; try another's console", call);
  frontend::ConsoleRequest asked;
  // A piece of an upload follows the form's line as it is, because escapes would triple its size.
  const std::string_view form = request.body.substr(0, request.body.find('\n'));
  if (!asked.Parse(form)) return ReplyError(400, "the body must be a form", call);
  if (form.size() < request.body.size())
    asked.parameters["bytes"] = request.body.substr(form.size() + 1);
  if (open_[user.name] == kMostOfUser)
    return ReplyError(429, "too many of your calls are open; try again", call);
  ++open_[user.name];
  asked.user = user;
  asked.peer = request.peer;
  asked.tls = tls_ || !request.common_name.empty();
  asked.deadline = calls_.host.executor().Now() + kTimeout;
  running_.Start(++last_number_, Run(name, std::move(asked), call));
}

env::Routine<Status> Console::Identify(frontend::ConsoleRequest& request) {
  const env::Future<Result<std::string>> read;
  member::StoreHandle(calls_.host, kFirstGroup)
      .Read(
          request.deadline, [](member::GroupMember&) { return std::string(); }, read.Setter());
  const Result<std::string> fresh = co_await read;
  // A damaged copy has no users.
  const member::GroupMember* const first = calls_.host.Find(kFirstGroup);
  if (!fresh.ok() || first == nullptr || !first->damage().ok()) {
    co_return Status(StatusCode::kUnavailable,
                     "this member cannot reach a majority; see the overview");
  }
  const auth::Directory& users = calls_.host.group().directory();
  const auth::User* const user = users.FindUser(request.user.name);
  if (users.enabled() && (user == nullptr || !users.CheckCaller(request.user).ok()))
    co_return Status(StatusCode::kUnauthenticated, "your login has ended");
  request.root = users.MayAdminister(request.user).ok();
  if (users.closed() && user != nullptr) request.user_id = user->id;
  co_return OkStatus();
}

env::Routine<> Console::Run(std::string name, frontend::ConsoleRequest request,
                            http::HttpCall call) {
  const frontend::ConsoleCalls::Call& chosen = calls_.all.at(name);
  Status status = co_await Identify(request);
  audit::Kind kind = audit::Kind::kAccess;
  if (status.ok() && !call.cancelled()) {
    Result<std::string> answer = co_await chosen.handler(request);
    status = answer.status();
    if (status.ok()) call.Reply(200, "application/json", *std::move(answer));
    if (chosen.changes && (status.ok() || status.code() == StatusCode::kUnavailable))
      kind = audit::Kind::kChange;
  }
  const int code = etcd::HttpStatusOf(status.code());
  if (!status.ok()) ReplyError(code, status.message(), call);
  audit::Write(code == 401 || code == 403 ? audit::Kind::kRefusal : kind,
               {.service = "console",
                .call = name,
                .user = request.user.name,
                .peer = request.peer,
                .target = request.Get("target"),
                .key = request.Get("key"),
                .error = status.message()});
  if (--open_[request.user.name] == 0) open_.erase(request.user.name);
}

}  // namespace cairn::admin
