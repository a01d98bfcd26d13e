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
#include "src/services/frontend/command.h"
#include "src/services/frontend/config/common.h"
#include "src/services/frontend/config/flags.h"

namespace cairnpb {
class Report;
class Vitals;
}  // namespace cairnpb
namespace cairn {
class MemoryPool;
}
namespace cairn::auth {
class Login;
}
namespace cairn::console {
class ConsoleCalls;
}
namespace cairn::env {
class Loops;
}
namespace cairn::http {
struct Options;
}
namespace cairn::member {
class HostView;
class StoreCopy;
struct HostOptions;
}  // namespace cairn::member
namespace cairn::monitor {
struct Risk;
}
namespace cairn::objects {
class Node;
}
namespace cairn::router {
class EtcdFrontEnd;
}
namespace cairn::traffic {
class Meter;
}

namespace cairn::frontend {

class CallTable;
class MetricsText;
class Running;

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

// The member's part of the object store. Its service (services/objects) fills this in when it starts.
// The process starts the data loops after all services, and stops them before it destroys any.
struct ObjectStore {
  std::shared_ptr<objects::Node> node;
  Budget budget;  // its users share it
  env::Duration trash_time{0};
  bool has_disks = false;
  std::string master_key_file;  // empty: none
  // Not Ok: `cairn objects resume` could free bytes that a service needs. Each is called on the loop
  // of the store `files`, and answers there by about the deadline.
  std::vector<std::function<void(env::Time deadline, std::function<void(Status)> done)>>
      resume_checks;
};

// What the process gives a service, for the loop of its Setup::home. The references outlive it, except
// `http`. The service is made before the loops start, and destroyed after they have stopped.
struct Process {
  env::Env env;       // its network has the TLS of clients
  env::Loops& loops;  // for bulk data, which must stay off the loops of stores
  member::HostView& host;
  router::EtcdFrontEnd& clients;  // the client port, with its users and their login
  ObjectStore& objects;
  NodeId self;
  const std::string& name;  // by the data directory; `config` may lack it
  const config::Common& config;
  Budget budget;
  const http::Options& http;  // for a port with HTTP, as the flags and `budget` have it
  CallTable& calls;           // a service adds its own when it starts, and may make those of others
  traffic::Meter& meter;      // tell it of clients' requests, through a traffic::Pass
  // Call this when a client has got a whole backup of a store.
  std::function<void(GroupId)> backup_sent;
  // Checks passwords by the users of a group, on its loop. The result must not outlive the group.
  std::function<std::shared_ptr<auth::Login>(member::StoreCopy&)> login_for = {};
  // Stops this member for good. Call it if another member says that this one was removed.
  std::function<void()> removed = {};
  // Adds a part that the service keeps on the loop of `host`. The process stops it and gives it the
  // settings there, and adds its figures to those of the others. Call it while the service starts.
  std::function<void(member::HostView& host, Running& part)> add_part = {};
};

// A service at work, or its part on another loop. The process calls it on its own loop.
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
  // What its pages in the console ask for: see src/services/console/calls.h.
  virtual void AddConsoleCalls(console::ConsoleCalls& /*calls*/) {}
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
  // Reads and checks the files that `start` would, and changes nothing. A running member calls it
  // on a worker, to learn whether a restart would work. The report is a recent one, or empty. May
  // be null.
  std::function<Status(env::FileSystem&, const cairnpb::Report&)> check_files = {};
  // Opens its ports. An error says what to do. Null: it has nothing to do on this member.
  std::function<Result<std::unique_ptr<Running>>(const Process&)> start = {};
  // It runs on the loop of this kind's store (StoreKind::single). Empty: on that of the default store.
  std::string_view home = {};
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
