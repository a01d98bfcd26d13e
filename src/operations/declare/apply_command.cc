#include "src/operations/declare/apply_command.h"

#include <array>
#include <memory>
#include <string>

#include "src/cluster/monitor/words.h"
#include "src/env/posix/pipe.h"
#include "src/operations/common/cluster_client.h"
#include "src/operations/declare/apply.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/config/values.h"

namespace cairn::declare {
namespace {

Result<std::string> ReadDeclaredFile(const std::string& path) {
  constexpr size_t kMostBytes = 1 << 20;
  const auto pipe = env::posix::Pipe::Open(path, env::posix::Pipe::Direction::kIn);
  if (!pipe.ok()) return pipe.status();
  // Each user may have a file with a secret, so it must not cost the filling of this room.
  const auto room = std::make_unique_for_overwrite<std::array<char, kMostBytes + 1>>();
  const Result<size_t> size = (*pipe)->Read(*room);
  if (!size.ok()) return size.status();
  if (*size > kMostBytes) return Invalid(Quoted(path) + " has more than 1 MiB; split it");
  return std::string(room->data(), *size);
}

Result<int> RunApply(const frontend::Invocation& call) {
  Declaration all;
  if (Status s = ReadDeclaration(call.operands[0], SourcesOf(call), &all); !s.ok()) return s;
  return ApplyDeclaration(all, call, [] { return false; });
}

}  // namespace

Sources SourcesOf(const frontend::Invocation& call) {
  return {ReadDeclaredFile, [&call](const std::string& name) { return call.Variable(name); }};
}

Result<int> ApplyDeclaration(const Declaration& all, frontend::Invocation call,
                             const std::function<bool()>& gives_up) {
  constexpr env::Duration kBetweenNotes = env::seconds(10), kBetweenLooksAtFence = env::seconds(2);
  const env::Duration timeout = config::ParseDuration(call.Get("wait")).value_or(env::Duration(-1));
  if (timeout < env::Duration(0)) return Invalid("--wait needs a time such as 30s or 10m");
  if (all.root && !call.Has("user") && call.Variable("ETCDCTL_USER").empty()) {
    call.flags.push_back({"password", all.root->password.value_or("")});
    call.flags.push_back({"user", std::string(auth::kRoot)});
  }
  const auto cluster = operations::ClusterClient::Make(call);
  if (!cluster.ok()) return cluster.status();
  env::posix::RealEnv real;
  env::posix::Loop& loop = real.loop();
  const auto pause = [&loop](env::Duration time) {
    const env::Time until = loop.NowExact() + time;
    while (loop.NowExact() < until) loop.RunTurn(until - loop.NowExact());
  };
  while (call.On("when-writable")) {
    const Result<bool> fenced = IsFenced(**cluster);
    if (fenced.ok() ? !*fenced : fenced.status().code() == StatusCode::kUnauthenticated) break;
    pause(kBetweenLooksAtFence);
  }
  const env::Time began = loop.NowExact();
  env::Time noted = began;
  const auto wait = [&](const Status& why) {
    const env::Time now = loop.NowExact();
    if (now - began >= timeout || gives_up()) return false;
    if (now - noted >= kBetweenNotes) {
      frontend::Complain("still waiting: " + monitor::Printable(why.message()), 0);
      noted = now;
    }
    // Processes that have got in each other's way must not meet again.
    pause(env::milliseconds(20 + static_cast<int>(loop.random().Next() % 200)));
    return true;
  };
  const client::Options& login = (*cluster)->options();
  const Result<bool> applied =
      Apply(all, **cluster, {call.On("dry-run"), wait, {login.user, login.password}});
  if (!applied.ok()) return client::Failed(applied.status());
  return *applied ? 0 : kPutOff;
}

frontend::Command ApplyCommand() {
  return {
      "apply",
      frontend::Task::kCluster,
      "create the buckets, users, keys, stores and settings that a file declares",
      R"(FILE is YAML or JSON, and - is stdin. This creates what is missing, changes what differs, and
prints each change. What the file does not name stays. But a declared key, webhook, policy or list of
rules is replaced whole, so a key loses limits that are left out. It may be repeated, also by several
processes at once. With authentication on, it needs the role root. See docs/operating/apply.md.)",
      {{"", "FILE", "", RunApply}},
      {{"",
        {{"dry-run", "", "print the changes, and make none"},
         {"wait", "TIME", "how long to wait for a cluster that is not ready", "1m"},
         {"when-writable", "",
          "first wait, however long, until a standby or a site that has handed over takes "
          "writes"}}},
       client::ConnectionFlags()},
      "echo 'buckets: [photos, logs]' | cairn apply -",
      "0 if it is done. 1 if not; the message says why. 2 if the file or a flag is wrong. 3 if the "
      "cluster takes no writes, so that changes are put off."};
}

}  // namespace cairn::declare
