#include "src/operations/status/console.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/audit.h"
#include "src/base/json.h"
#include "src/net/http/allowed_hosts.h"
#include "src/services/etcd/json/json_gateway.h"
#include "src/services/frontend/etcd/metadata.h"
#include "src/store/auth/object_access.h"
#include "src/store/auth/signed_on.h"

namespace cairn::console {
namespace {

// The pages offer only the changes that the user may make. And a user with the right to one prefix
// cannot list its parents, so they lead there.
ConsoleAnswer DescribeUser(member::HostView& host, const ConsoleRequest& request) {
  const auth::Directory& users = host.group().directory();
  const auth::User* const user = users.FindUser(request.user.name);
  std::vector<std::string> readable, writable;
  if (!request.root && user != nullptr) {
    for (const std::string& name : user->roles) {
      const auth::Role* const role = users.FindRole(name);
      if (role == nullptr) continue;
      for (const auth::Permission& right : role->permissions) {
        const auto from = [&right](const std::string& first) {
          return JsonObject().Bytes("key", first).Bytes("end", right.range_end).End();
        };
        if (right.access != auth::Access::kWrite) readable.push_back(from(right.key));
        if (right.access == auth::Access::kRead) continue;
        // The first key of a bucket's range stands for the bucket itself.
        writable.push_back(
            from(right.access == auth::kObjectAccess ? right.key + '\0' : right.key));
      }
    }
  }
  co_return JsonObject()
      .Text("name", request.user.name)
      .Bool("root", request.root)
      .Bool("closed", users.closed())
      .Bool("signed_on", !auth::SignOnSecret(user).empty())
      .List("readable", readable)
      .List("writable", writable)
      .End();
}

env::Routine<> RunHandler(const ConsoleCalls::Entry& entry, ConsoleRequest request,
                          env::Reply<Result<std::string>> back) {
  decltype(request.parameters) declared;
  for (const std::string_view name : Split(entry.call.parameters, ' '))
    declared.insert(request.parameters.extract(std::string(name)));
  request.parameters = std::move(declared);
  const ConsoleAnswer work = entry.handler(request);
  Result<std::string> answer = co_await work;
  back(std::move(answer));
}

}  // namespace

void ReplyError(int status, std::string_view why, http::HttpCall& call) {
  call.Reply(status, "application/json", JsonObject().Text("error", why).End() + "\n");
}

Console::Console(member::HostView& host, bool tls) : host_(host), tls_(tls) {
  constexpr ConsoleCall kMe{"me", "", Level::kUser, audit::Kind::kAccess};
  for (member::HostView* const view : host.views()) parts_.emplace_back(*view);
  CallsOn(host).Add(kMe, std::bind_front(DescribeUser, std::ref(host)));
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
  const auto part = std::ranges::find_if(
      parts_, [&name](const Part& each) { return each.calls.all.contains(name); });
  if (part == parts_.end())
    return ReplyError(404, "this member does not run that service; try another's console", call);
  ConsoleRequest asked;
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
  asked.deadline = host_.executor().Now() + kTimeout;
  running_.Start(++last_number_, Run(*part, name, std::move(asked), call));
}

env::Routine<Status> Console::Identify(ConsoleRequest& request) {
  const env::Future<Result<std::string>> read;
  member::StoreHandle(host_, kFirstGroup)
      .Read(
          request.deadline, [](member::StoreCopy&) { return std::string(); }, read.Setter());
  const Result<std::string> fresh = co_await read;
  // A damaged copy has no users.
  if (!fresh.ok() || !host_.group().damage().ok()) {
    co_return Status(StatusCode::kUnavailable,
                     "this member cannot reach a majority; see the overview");
  }
  const auth::Directory& users = host_.group().directory();
  const auth::User* const user = users.FindUser(request.user.name);
  if (users.enabled() && (user == nullptr || !users.CheckCaller(request.user).ok()))
    co_return Status(StatusCode::kUnauthenticated, "your login has ended");
  request.root = users.MayAdminister(request.user).ok();
  if (users.closed() && user != nullptr) request.user_id = user->id;
  co_return OkStatus();
}

env::Routine<> Console::Run(Part& part, std::string name, ConsoleRequest request,
                            http::HttpCall call) {
  const ConsoleCalls::Entry& chosen = part.calls.all.at(name);
  Status status = co_await Identify(request);
  if (status.ok() && chosen.call.level == Level::kRoot && !request.root)
    status = NoRight("do this: only root has");
  audit::Kind kind = audit::Kind::kAccess;
  if (status.ok() && !call.cancelled()) {
    auto start = [&part, &chosen, own = request](env::Reply<Result<std::string>> back) mutable {
      part.running.Start(++part.last_number, RunHandler(chosen, std::move(own), std::move(back)));
    };
    const auto asked = env::Ask<Result<std::string>>(host_.executor(), part.calls.host.executor(),
                                                     std::move(start));
    Result<std::string> answer = co_await asked;
    status = answer.status();
    if (status.ok()) call.Reply(200, "application/json", *std::move(answer));
    if (status.ok() || status.code() == StatusCode::kUnavailable) kind = chosen.call.audited_as;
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

}  // namespace cairn::console
