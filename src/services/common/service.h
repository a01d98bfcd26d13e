// The interface of a service: all that the process knows of it. docs/internals/adding.md, "A
// service", has the steps.
//
//     Service  --configure-->  Setup  --Start-->  Running
//     flags, commands          checked settings   ports, figures
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/env/env.h"
#include "src/services/common/command.h"
#include "src/services/common/config/common.h"
#include "src/services/common/config/flags.h"

namespace cairnpb {
class Report;
class Vitals;
}  // namespace cairnpb
namespace cairn {
class MemoryPool;
}
namespace cairn::audit {
struct Details;
}
namespace cairn::auth {
class Login;
}
namespace cairn::env {
class Loops;
}
namespace cairn::etcd {
class EtcdFrontEnd;
}
namespace cairn::http {
struct Options;
}
namespace cairn::member {
class GroupMember;
class HostView;
struct HostOptions;
}  // namespace cairn::member
namespace cairn::monitor {
struct Risk;
}
namespace cairn::objects {
class Node;
}

namespace cairn::frontend {

class ConsoleCalls;
class MetricsText;

struct Budget {
  // The service's part, by its weight. All of its ports must share these.
  size_t connections = 0;
  size_t client_bytes = 0;  // requests that arrive, and answers that wait for their readers
  // These are of the whole process.
  size_t answer_bytes = 0;  // answers being made
  size_t watch_bytes = 0;
  size_t buffer_bytes = 0;    // bulk data on its way; 0 unless a Setup asks for it
  uint64_t memory_limit = 0;  // or else the machine's memory
  // A service adds its part here when it starts, to lend it and to borrow more.
  MemoryPool* pool = nullptr;
};

// The member's part of the object store. S3's service has its flags, and fills this in when it starts.
// The process starts the data loops after all services, and stops them before it destroys any.
struct ObjectStore {
  std::shared_ptr<objects::Node> node;
  Budget budget;  // its users share it
  env::Duration trash_time{0};
  // Not Ok: `cairn objects resume` could free bytes that a service needs.
  std::vector<std::function<Status()>> resume_checks;
};

// What the process gives a service. The references outlive it, except `http`.
struct Process {
  env::Env env;       // its network has the TLS of clients
  env::Loops& loops;  // for bulk data, which must stay off the main loop
  member::HostView& host;
  etcd::EtcdFrontEnd& clients;  // the client port, with its users and their login
  ObjectStore& objects;
  NodeId self;
  const std::string& name;  // by the data directory; `config` may lack it
  const config::Common& config;
  Budget budget;
  const http::Options& http;  // for a port with HTTP, as the flags and `budget` have it
  // Call this when a client has got a whole backup of a store.
  std::function<void(GroupId)> backup_sent;
  // Makes a RootCall at this member, without a login, from the next turn on.
  std::function<void(const std::string& path, std::string_view request, env::Time deadline,
                     std::function<void(Result<std::string>)> answer)>
      call_as_root = {};
  // Checks passwords by the users of a group. The result must not outlive that.
  std::function<std::shared_ptr<auth::Login>(member::GroupMember&)> login_for = {};
  // Stops this member for good. Call it if another member says that this one was removed.
  std::function<void()> removed = {};
};

// A call of a Command. It comes through the default store, and needs its role root.
struct RootCall {
  using Answer = std::function<void(Result<std::string>)>;

  std::string path;  // such as "/cairnpb.Objects/AddKey"
  std::function<void(std::string_view request, env::Time deadline, Answer answer)> handler;
  // For the audit log, if the table in call_audit.cc cannot describe the call. After an error,
  // `answer` is empty.
  audit::Details (*describe)(std::string_view request, std::string_view answer) = nullptr;
};

// A service at work. Use it on the executor's thread.
class Running {
 public:
  virtual ~Running() = default;

  // Takes no more clients, and lets their requests finish for about `grace`. Calls on the client
  // port end later, by themselves.
  virtual void Stop(env::Duration /*grace*/, env::Task done) { done(); }
  // Adds what this member tells the others for `cairn status` and the page: see monitor::AddRow. It
  // runs at least once a second, so it must be cheap.
  virtual void Describe(cairnpb::Vitals* vitals) const = 0;
  // Takes this member's flags, with the cluster's settings in place of the defaults. It runs once
  // after the start, and after each change.
  virtual void OnSettings(const config::FlagValues& /*values*/) {}
  // Adds to /metrics.
  virtual void AddMetrics(MetricsText* /*page*/) const {}
  virtual std::vector<RootCall> RootCalls() { return {}; }
  // What its pages in the console ask for: see console.h.
  virtual void AddConsoleCalls(ConsoleCalls& /*calls*/) {}
};

// A service with checked settings. Every member has one of each service, also if it opens no port
// for it: it may still hold a copy of its store, or be asked for the status.
struct Setup {
  // Its part of the connections and memory for clients, relative to the other services. 0: it
  // has no port of its own.
  size_t weight = 0;
  // Whether it needs Budget::buffer_bytes. All else then gets less memory.
  bool needs_buffers = false;
  // In bytes. The member keeps room for two such writes.
  size_t largest_request = 0;
  std::function<void(member::HostOptions&)> add_store_kinds = [](member::HostOptions&) {};
  // Adds its warnings about the whole cluster, for the status and the log. May be null.
  void (*add_risks)(const cairnpb::Report&, std::vector<monitor::Risk>*) = nullptr;
  // Runs before the process reads its certificates. May be null.
  std::function<void(const env::Env&)> prepare = {};
  // Opens its ports. An error says what to do. Null: it has nothing to do on this member.
  std::function<Result<std::unique_ptr<Running>>(const Process&)> start = {};
};

// The Setup::start for a service that is made of the process alone.
template <class ItsRunning>
Result<std::unique_ptr<Running>> Start(const Process& process) {
  return std::unique_ptr<Running>(std::make_unique<ItsRunning>(process));
}

// A kind of store whose records name data outside it. A backup lacks that data, and after a restore or
// `cairn recover` the records may be older than it.
struct OutsideData {
  std::string_view kind;
  // Whole lines for the operator.
  std::string_view after_backup;
  std::string_view after_going_back;
  // `cairn recover` appends this command to the store's log. A restore needs none, because the state
  // machine sees a new cluster id.
  std::string (*recover_command)();
};

struct Service {
  config::FlagSet flags = {};
  std::vector<Command> commands = {};
  std::vector<OutsideData> outside_data = {};
  // Turns its own files of settings into flags, which may also be those of the process. It runs
  // before any flag is checked. May be null.
  Status (*add_files)(config::TextOfFile read, config::FlagValues* values) = nullptr;
  // Whether it needs Node::writer() with these flags. The member then has a disk. May be null.
  bool (*writes_objects)(const config::FlagValues& values) = nullptr;
  // Checks its flags, and adds to the warnings of `member`. InvalidArgument has one line that says
  // what to do. Null for a service that has only commands.
  std::function<Result<Setup>(const config::FlagValues& values, config::TextOfFile read,
                              config::Common* member)>
      configure = {};
};

// The Service::configure for a service without flags.
inline auto WithoutFlags(Setup setup) {
  return [fixed = std::move(setup)](const auto&...) { return fixed; };
}

}  // namespace cairn::frontend
