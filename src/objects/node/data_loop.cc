#include "src/objects/node/data_loop.h"

#include <array>
#include <bit>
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
namespace {

void AddCounters(const PortCounters& more, PortCounters* sum) {
  using Numbers = std::array<uint64_t, sizeof(PortCounters) / sizeof(uint64_t)>;
  auto numbers = std::bit_cast<Numbers>(*sum);
  for (size_t i = 0; i < numbers.size(); ++i) numbers[i] += std::bit_cast<Numbers>(more)[i];
  *sum = std::bit_cast<PortCounters>(numbers);
}

}  // namespace

DataLoops::DataLoops(env::Loops& loops, const NodeOptions& options, Hooks hooks)
    : store_loop_(loops.env().executor.loop()),
      options_(options),
      hooks_(std::move(hooks)),
      news_(options.loops),
      first_(loops.NewLoop("data")),
      group_(first_->env(), loops, options.loops) {}

DataLoops::~DataLoops() {
  Stop();
  for (Loop& loop : loops_) {
    if (loop.session != nullptr) loop.session->SetExtents(nullptr);
  }
}

Status DataLoops::Build() {
  for (size_t i = 0; i < size(); ++i) {
    if (Status s = BuildLoop(i); !s.ok()) return s;
  }
  return options_.disks.empty() ? OkStatus() : ServeDisks();
}

Status DataLoops::BuildLoop(size_t number) {
  const env::Env env = group_.env(number);
  const PortOptions limits = PartOf(options_.port, size());
  Loop& loop = loops_.emplace_back();
  if (number > 0) {
    loop.network = TlsLike(loops_.front().network.get(), env, limits.max_connections);
  } else if (options_.wrap) {
    auto network = options_.wrap(env);
    if (!network.ok()) return network.status();
    loop.network = *std::move(network);
  }
  Port& port =
      loop.port.emplace(Port{env.executor, loop.network ? *loop.network : env.network, limits});
  DataNode* const node = options_.disks.empty() ? nullptr : &loop.data_node.emplace(port);
  ClientOptions client = PartOf(options_.client, size());
  client.sweeps = number == 0;
  loop.client = Client::Create(env.executor, store_loop_, client);
  if (node != nullptr)
    loop.authority = ServeStore(port, *node, *loop.client, options_.session.never_alone,
                                options_.answer_traffic);
  if (options_.writes || !options_.session.master_key_file.empty()) {
    SessionOptions session = options_.session;
    session.node = options_.name;
    session.name = options_.name;
    session.files = &env.files;
    session.last_masters = &last_masters_;
    loop.session = Session::Make(env.executor, *loop.client, std::move(session));
    loop.extents = NewExtents(port, *loop.session, node);
    loop.session->SetExtents(loop.extents.get());
  }
  if (node != nullptr) ServeExtentKeys(*node, loop.session.get());
  return OkStatus();
}

Status DataLoops::ServeDisks() {
  CHECK(!options_.listen.empty(), "disks need a data port");
  std::vector<DataNode*> nodes;
  nodes.reserve(size());
  for (Loop& loop : loops_) nodes.push_back(&*loop.data_node);
  DataNode::Link(nodes);
  DataNode& node = *nodes.front();
  for (const env::Address& address : options_.listen) {
    const Result<env::Address> bound =
        bound_.text.empty() ? ListenAsBefore(address) : node.Listen(address);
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
                     .open_files = options_.open_files,
                     .blocks_read_on_loop = BlocksReadOnHomeLoop(size())});
  }
  loops_.front().disks.emplace(first_->env(), node, std::move(disks), [this](DiskList changed) {
    store_loop_.Post(
        lifetime_.Guard([this, list = std::move(changed)] { hooks_.disks_changed(list); }));
  });
  return OkStatus();
}

Result<env::Address> DataLoops::ListenAsBefore(const env::Address& address) {
  DataNode& node = *loops_.front().data_node;
  if (!address.text.ends_with(":0") || options_.mounts_folder.empty()) return node.Listen(address);
  env::FileSystem& files = first_->env().files;
  const std::string note = options_.mounts_folder + "/port";
  if (const Result<std::string> before = env::ReadWholeFile(files, note); before.ok()) {
    const std::string host = address.text.substr(0, address.text.size() - 1);
    Result<env::Address> again = node.Listen({host + std::string(Trim(*before))});
    if (again.ok()) return again;
  }
  Result<env::Address> bound = node.Listen(address);
  if (!bound.ok()) return bound;
  Status noted = files.CreateDirectories(options_.mounts_folder);
  if (noted.ok())
    noted = env::ReplaceFile(files, note, bound->text.substr(bound->text.rfind(':') + 1) + "\n");
  if (!noted.ok()) log::Warn("the next start will have another data port", {{"error", noted}});
  return bound;
}

std::vector<Client*> DataLoops::clients() const {
  std::vector<Client*> all;
  all.reserve(size());
  for (const Loop& loop : loops_) all.push_back(loop.client.get());
  return all;
}

Writer DataLoops::writer(size_t loop) {
  Loop& parts = loops_[loop];
  return {group_.env(loop), *parts.client, *parts.session, *parts.extents, &*parts.port};
}

void DataLoops::Start() {
  for (size_t i = 0; i < size(); ++i) {
    env::Executor& executor = group_.env(i).executor;
    loops_[i].ticks.emplace(executor).Every(env::seconds(1), [this, i] { Tick(i); });
    executor.Post([this, i] { Tick(i); });
  }
  group_.Start();
  first_->Start();
}

void DataLoops::Stop() {
  first_->Stop();
  group_.Stop();
}

void DataLoops::SetKey(const PortKey& key, const std::shared_ptr<const Roster>& roster) {
  for (Loop& loop : loops_) {
    loop.port->executor.Post([&loop, key, roster] {
      if (loop.port->key.store == key.store) return AdoptRoster(*loop.port, roster);
      loop.port->roster = roster;
      loop.port->key = key;
      if (loop.disks) loop.disks->SetStore(key.store);
    });
  }
}

void DataLoops::SetRoutes(bridge::Routes routes) {
  routes.callers = std::move(routes_.callers);
  routes_ = std::move(routes);
  TellRoutes();
}

void DataLoops::TellRoutes() {
  for (Loop& loop : loops_) {
    loop.port->executor.Post(
        [&loop, now = routes_] { loop.port->bridges->Follow([now] { return now; }); });
  }
}

void DataLoops::Tick(size_t number) {
  Loop& loop = loops_[number];
  if (loop.disks) loop.disks->Check();
  News news{loop.port->counters, {}};
  if (size() > 1) news.callers = loop.port->bridges->Callers();
  store_loop_.Post(lifetime_.Guard(
      [this, number, news = std::move(news)]() mutable { OnNews(number, std::move(news)); }));
}

void DataLoops::OnNews(size_t number, News news) {
  news_[number] = std::move(news);
  PortCounters sum;
  std::set<std::string> callers;
  for (const News& each : news_) {
    AddCounters(each.counters, &sum);
    callers.insert(each.callers.begin(), each.callers.end());
  }
  hooks_.counted(sum);
  if (callers == routes_.callers) return;
  routes_.callers = std::move(callers);
  if (!routes_.targets.empty()) TellRoutes();
}

}  // namespace cairn::objects
