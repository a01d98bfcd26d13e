#include "src/operations/users/closing.h"

#include <map>

#include "proto/cairn/stores.pb.h"
#include "proto/etcd/rpc.pb.h"
#include "src/base/invalid.h"
#include "src/cluster/monitor/screen.h"
#include "src/cluster/monitor/words.h"
#include "src/services/frontend/auth_calls.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/store_calls.h"
#include "src/services/frontend/strangers.h"
#include "src/store/auth/rights.h"

namespace cairn::users {
namespace {

// By the name of its store: the right that clients will need.
Result<std::map<std::string, std::string>> WhatIsOpen(frontend::RootClient& cluster, bool has_users,
                                                      std::vector<std::string>* with_own_users) {
  const Result<cairnpb::StoreList> list = cluster.Ask(frontend::kListStoresCall);
  if (!list.ok()) return list.status();
  std::map<std::string, std::string> open;
  if (!has_users) open["default"] = "store:default";
  for (const cairnpb::Store& store : list->stores()) {
    const std::string &kind = store.kind(), &name = store.name();
    if (store.users()) with_own_users->push_back(name);
    if (store.users() || kind == "files" || (kind == "file_system" && has_users)) continue;
    open[name] = kind == "zookeeper"     ? "zookeeper:/"
                 : kind == "file_system" ? "fs:" + name
                 : kind == "volume"      ? "volume:" + name
                                         : "store:" + name;
  }
  return open;
}

Result<bool> HasUsers(frontend::RootClient& cluster) {
  const Result<std::string> answer = cluster.Ask("/etcdserverpb.Auth/AuthStatus", {});
  if (!answer.ok()) return answer.status();
  etcdserverpb::AuthStatusResponse status;
  return status.ParseFromString(*answer) && status.enabled();
}

client::Printed WhoWouldBeRefused(frontend::RootClient& cluster, bool has_users) {
  std::vector<std::string> guarded;
  const auto open = WhatIsOpen(cluster, has_users, &guarded);
  if (!open.ok()) return open.status();
  const std::string own =
      guarded.empty()
          ? ""
          : "These have users of their own, who stay valid: " + monitor::Listed(guarded) +
                ". Check who added them.\n";
  if (open->empty()) return "Nothing is open now, but new stores would be.\n" + own;
  const Result<frontend::StrangerList> seen = cluster.Ask(frontend::kStrangersCall);
  if (!seen.ok()) return seen.status();
  std::vector<std::vector<std::string>> rows = {{"OPEN", "USED-BY", "CERTIFICATE", "LAST"}};
  for (const auto& [store, right] : *open) {
    const size_t before = rows.size();
    for (const frontend::Stranger& each : seen->strangers) {
      if (each.store != store) continue;
      rows.push_back({right, monitor::Printable(each.host),
                      each.certificate.empty() ? "-" : monitor::Printable(each.certificate),
                      monitor::Span(each.seconds_ago) + " ago"});
    }
    if (rows.size() == before) rows.push_back({right, "nobody", "-", "-"});
  }
  return monitor::Table(rows) + "The members have watched for " + monitor::Span(seen->seconds) +
         "." + (seen->more ? " There were more clients than these." : "") +
         (seen->silent.empty() ? ""
                               : " No answer came from " + monitor::Listed(seen->silent) + ".") +
         "\n" + own;
}

Status ShowAndAsk(const frontend::Invocation& call, UserCalls& calls, bool has_users) {
  const client::Printed refused = WhoWouldBeRefused(calls.cluster(), has_users);
  if (!refused.ok()) return refused.status();
  const Result<client::Listing> users = calls.Describe(calls.users());
  if (!users.ok()) return users.status();
  frontend::Say(*refused + (calls.users().empty() ? "" : "\n" + users->Table()) +
                "\nAfterwards, each client needs a user with a right. Access keys and public "
                "buckets stay as\nthey are: see `cairn key ls` and `cairn status`.");
  if (has_users) frontend::Say("A right for keys then opens no file system: mounts need fs:NAME.");
  return client::ConfirmAlways(call, "Close the cluster?");
}

// While users were off, anybody may have added a root. So it is always made anew.
Status PrepareRoot(const frontend::Invocation& call, UserCalls& calls) {
  const std::string root(auth::kRoot);
  const Result<client::Options> login = client::ReadOptions(call);
  if (call.On("no-password") && (!login.ok() || login->cert_file.empty()))
    return Invalid("nobody could log in as root; give it a password, or use its certificate now");
  if (Status s = calls.Add(call, root); !s.ok()) return s;
  return calls.Change("UserGrantRole", {root, root});
}

}  // namespace

Result<bool> IsClosed(UserCalls& calls) {
  const Result<std::string> answer = calls.cluster().Tell(frontend::kGetClosedCall);
  if (!answer.ok()) return answer.status();
  return *answer == auth::kClosedMessage;
}

Result<std::string> RightsOfAnybody(UserCalls& calls) {
  const Result<bool> has_users = HasUsers(calls.cluster());
  if (!has_users.ok()) return has_users.status();
  if (!*has_users) return std::string("all");
  std::vector<std::string> guarded;
  const auto open = WhatIsOpen(calls.cluster(), /*has_users=*/true, &guarded);
  if (!open.ok()) return open.status();
  std::string rights;
  for (const auto& [store, right] : *open) rights += "readwrite " + right + ", ";
  return rights + "readwrite each new store and volume";
}

client::Printed CloseCluster(const frontend::Invocation& call, UserCalls& calls) {
  // The members of a new cluster need a moment to agree on their version.
  (void)calls.cluster().Ask(frontend::kGetClosedCall);
  const Result<bool> closed = IsClosed(calls);
  if (!closed.ok()) return closed.status();
  if (!*closed) {
    const Result<bool> has_users = HasUsers(calls.cluster());
    if (!has_users.ok()) return has_users.status();
    if (Status s = ShowAndAsk(call, calls, *has_users); !s.ok()) return s;
    if (Status s = *has_users ? OkStatus() : PrepareRoot(call, calls); !s.ok()) return s;
  }
  // A repetition waits until all stores have the users.
  const auto done =
      calls.cluster().Tell(frontend::kSetClosedCall, std::string(auth::kClosedMessage));
  if (!done.ok()) return done.status();
  return std::string("the cluster is closed\n");
}

client::Printed OpenCluster(const frontend::Invocation& call, UserCalls& calls) {
  const Status asked = client::ConfirmAlways(
      call,
      "Open ZooKeeper, and all stores and volumes without users of their own, to everybody? "
      "A right for all keys then opens the file systems too.");
  if (!asked.ok()) return asked;
  if (const auto done = calls.cluster().Tell(frontend::kSetClosedCall); !done.ok())
    return done.status();
  return std::string("the users now guard only the default store and the file systems\n");
}

}  // namespace cairn::users
