#include "src/objects/node/data_loop.h"

#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/objects/chain/authority.h"
#include "src/objects/chain/new_extents.h"
#include "src/objects/chain/roster.h"
#include "src/objects/remote/extent_keys.h"
#include "src/objects/remote/store_calls.h"

namespace cairn::objects {

DataLoop::DataLoop(env::Loops& loops, const NodeOptions& options, Hooks hooks)
    : main_(loops.env().executor),
      options_(options),
      hooks_(std::move(hooks)),
      loop_(loops.NewLoop("data")) {}

DataLoop::~DataLoop() {
  Stop();
  if (session_ != nullptr) session_->SetExtents(nullptr);
}

Status DataLoop::Build() {
  const env::Env env = loop_->env();
  if (options_.wrap) {
    auto network = options_.wrap(env);
    if (!network.ok()) return network.status();
    network_ = *std::move(network);
  }
  port_.emplace(Port{env.executor, network_ ? *network_ : env.network, options_.port});
  if (Status s = options_.disks.empty() ? OkStatus() : ServeDisks(); !s.ok()) return s;
  client_ = Client::Create(env.executor, main_, options_.client);
  if (data_node_)
    authority_ = ServeStore(*port_, *data_node_, *client_, options_.session.never_alone);
  if (options_.writes || !options_.session.master_key_file.empty()) {
    SessionOptions session = options_.session;
    session.node = options_.name;
    session.name = options_.name;
    session.files = &env.files;
    session_ = Session::Make(env.executor, *client_, std::move(session));
    extents_ = NewExtents(*port_, *session_, data_node_ ? &*data_node_ : nullptr);
    session_->SetExtents(extents_.get());
  }
  if (data_node_) ServeExtentKeys(*data_node_, session_.get());
  return OkStatus();
}

Status DataLoop::ServeDisks() {
  CHECK(!options_.listen.empty(), "disks need a data port");
  data_node_.emplace(*port_);
  for (const env::Address& address : options_.listen) {
    const Result<env::Address> bound =
        bound_.text.empty() ? ListenAsBefore(address) : data_node_->Listen(address);
    if (!bound.ok()) return bound.status();
    log::Info("serving the data port", {{"address", bound->text}});
    if (bound_.text.empty()) bound_ = *bound;
  }
  std::vector<DiskOptions> disks;
  disks.reserve(options_.disks.size());
  for (const std::string& path : options_.disks) {
    disks.push_back({.path = path,
                     .mounts_folder = options_.mounts_folder,
                     .log_path = options_.log_path,
                     .open_files = options_.open_files});
  }
  disks_.emplace(loop_->env(), *data_node_, std::move(disks), [this](DiskList changed) {
    main_.Post(lifetime_.Guard([this, list = std::move(changed)] { hooks_.disks_changed(list); }));
  });
  return OkStatus();
}

Result<env::Address> DataLoop::ListenAsBefore(const env::Address& address) {
  if (!address.text.ends_with(":0") || options_.mounts_folder.empty())
    return data_node_->Listen(address);
  env::FileSystem& files = loop_->env().files;
  const std::string note = options_.mounts_folder + "/port";
  if (const Result<std::string> before = env::ReadWholeFile(files, note); before.ok()) {
    const std::string host = address.text.substr(0, address.text.size() - 1);
    Result<env::Address> again = data_node_->Listen({host + std::string(Trim(*before))});
    if (again.ok()) return again;
  }
  Result<env::Address> bound = data_node_->Listen(address);
  if (!bound.ok()) return bound;
  Status noted = files.CreateDirectories(options_.mounts_folder);
  if (noted.ok())
    noted = env::ReplaceFile(files, note, bound->text.substr(bound->text.rfind(':') + 1) + "\n");
  if (!noted.ok()) log::Warn("the next start will have another data port", {{"error", noted}});
  return bound;
}

void DataLoop::Start() {
  loop_->env().executor.Post([this] { Tick(); });
  loop_->Start();
}

void DataLoop::SetKey(PortKey key, std::shared_ptr<const Roster> roster) {
  loop_->env().executor.Post([this, key = std::move(key), roster = std::move(roster)] {
    if (port_->key.store == key.store) return AdoptRoster(*port_, roster);
    port_->roster = roster;
    port_->key = key;
    if (disks_) disks_->SetStore(key.store);
  });
}

void DataLoop::SetRoutes(bridge::Routes routes) {
  loop_->env().executor.Post(
      [this, now = std::move(routes)] { port_->bridges->Follow([now] { return now; }); });
}

void DataLoop::Tick() {
  env::Executor& executor = port_->executor;
  executor.Schedule(executor.Now() + env::seconds(1), [this] { Tick(); });
  if (disks_) disks_->Check();
  main_.Post(lifetime_.Guard([this, counters = port_->counters] { hooks_.counted(counters); }));
}

}  // namespace cairn::objects
