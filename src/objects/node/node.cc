#include "src/objects/node/node.h"

#include <algorithm>
#include <utility>

#include "src/base/lifetime.h"
#include "src/base/log.h"
#include "src/cluster/apply/fence.h"
#include "src/cluster/background/report.h"
#include "src/cluster/member/host_view.h"
#include "src/cluster/member/service_store.h"
#include "src/cluster/membership/addresses.h"
#include "src/cluster/membership/url.h"
#include "src/env/timer.h"
#include "src/net/tls/network.h"
#include "src/objects/backup/block_calls.h"
#include "src/objects/chain/node_client.h"
#include "src/objects/chain/roster.h"
#include "src/objects/check/checks.h"
#include "src/objects/cipher/keys.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/old_formats.h"
#include "src/objects/ledger/stripes.h"
#include "src/objects/node/data_loop.h"
#include "src/objects/node/store_kind.h"
#include "src/objects/remote/ownership.h"

namespace cairn::objects {
namespace {

constexpr env::Duration kProposalTimeout = env::seconds(5);
constexpr env::Duration kProposalRetry = env::milliseconds(100);
constexpr env::Duration kNodePollInterval = env::seconds(1);
constexpr env::Duration kTimeToConnect = env::seconds(3);
constexpr char kOldTokensAdvice[] =
    "the cluster still accepts node tokens of 0.3.0. At a member of 0.5.0, run its `cairn node "
    "retire-old-tokens`. Stopping the last such member also ends them";

class HostedNode final : public Node {
 public:
  HostedNode(const env::Env& env, member::HostView& host, NodeOptions options)
      : env_(env), host_(host), cluster_(host.cluster().id), options_(std::move(options)) {}
  ~HostedNode() override { Stop(); }

  Status Build(env::Loops& loops);

  member::HostView& host() const override { return host_; }
  Writer writer() override { return data_->writer(0); }
  std::vector<Writer> writers() override {
    std::vector<Writer> all;
    all.reserve(data_->size());
    for (size_t i = 0; i < data_->size(); ++i) all.push_back(data_->writer(i));
    return all;
  }
  void Start() override {
    if (data_) data_->Start();
  }
  void Stop() override {
    if (data_) data_->Stop();
  }
  member::StoreCopy* store() override { return IsReady() ? &serving_->group : nullptr; }
  Checks* checks() override { return IsReady() && serving_->checks ? &*serving_->checks : nullptr; }
  BlockCalls* block_calls() override {
    return IsReady() && serving_->block_calls ? &*serving_->block_calls : nullptr;
  }
  std::vector<std::string> unusable_disks() const override {
    env_.executor.AssertCurrent();
    std::vector<std::string> all = disks_.unusable;
    if (!twin_.empty()) all.push_back(twin_);
    if (has_old_tokens_) all.push_back(std::string("for objects: ") + kOldTokensAdvice);
    if (serving_ && !unencrypted_.empty() && AwaitsEncryption())
      all.push_back("--master-key-file: no disk is used until encryption begins; " + unencrypted_);
    return all;
  }
  void SetSignOn(const SignOnByToken& sign_on) override {
    for (Client* client : clients()) client->SetSignOn(sign_on);
  }
  void SetManagerOptions(const ManagerOptions& options) override {
    options_.manager = options;
    if (serving_ && serving_->manager) serving_->manager->SetOptions(options);
  }
  const PortCounters& counters() const override { return counters_; }

 private:
  // It exists while this member's copy serves.
  struct Serving {
    explicit Serving(member::StoreCopy& serving) : group(serving) {}

    member::StoreCopy& group;
    bool proposing = false;
    std::optional<Port> port;  // these five once the ledger has started
    std::unique_ptr<NodeClient> nodes;
    std::optional<Manager> manager;
    std::optional<Checks> checks;
    std::optional<BlockCalls> block_calls;
    Lifetime lifetime;
  };

  std::vector<Client*> clients() const { return data_ ? data_->clients() : std::vector<Client*>(); }
  bool IsReady() const {
    env_.executor.AssertCurrent();
    return ready_;
  }
  void FollowStore();
  void SetReady(bool ready);
  void Poll();
  void PollAfter(env::Duration pause);
  void Propose(std::string_view command, Manager::Applied done);
  void Submit(const char* step, const pb::LedgerCommand& command,
              std::function<void(const Status&)> done = nullptr);
  void NoteOutcome(const char* step, const Result<std::string>& outcome);
  void FollowRoutes();
  void FollowRoster();
  void StartLedger();
  bool MaybeUpgradeLedger(const pb::LedgerState& state);
  bool MayRetireOldTokens();
  pb::TokenChange FirstTokenChange();
  bool AwaitsEncryption() const;
  void StartEncryption();
  Status StartManager();
  bool IsMember(std::string_view name);
  void Register();
  void OnRefused(const std::string& twin);
  std::string OwnAddress();

  const env::Env env_;
  member::HostView& host_;
  const ClusterId cluster_;
  const env::Time started_ = env_.executor.Now();
  NodeOptions options_;
  PortKey key_;
  std::shared_ptr<const Roster> roster_;
  DiskList disks_;
  PortCounters counters_;
  bridge::Routes routes_;
  uint64_t disk_lists_ = 0;      // how many have come
  uint64_t registered_ = 0;      // the last of them that the store knows; 0: none of this store
  std::string twin_;             // why the store refuses them
  std::string unencrypted_;      // why encryption cannot begin
  bool has_old_tokens_ = false;  // see MayRetireOldTokens
  bool ready_ = false;
  env::Timer timer_{env_.executor};
  env::LogLimit errors_, failed_steps_;
  std::optional<DataLoops> data_;
  std::unique_ptr<env::Network> network_;  // the manager's; null without TLS
  std::optional<Serving> serving_;
  std::optional<member::ServiceStore> store_;
};

Status HostedNode::Build(env::Loops& loops) {
  if (options_.writes || !options_.disks.empty()) {
    const auto on_disks = [this](DiskList list) {
      disks_ = std::move(list);
      ++disk_lists_;
      Poll();
    };
    data_.emplace(loops, options_,
                  DataLoops::Hooks{on_disks, [this](const PortCounters& now) { counters_ = now; }});
    if (Status s = data_->Build(); !s.ok()) return s;
  }
  FollowStore();
  return OkStatus();
}

void HostedNode::FollowStore() {
  member::ServiceStore::Options store;
  store.name = kStoreName;
  if (data_) store.clients = "objects";
  store.quota_bytes = -1;
  if (data_) {
    store.opened = [this](member::StoreCopy& group) {
      for (Client* client : clients()) {
        client->Attach(group.replica(), group.store(), group.files(), host_.UseClock());
        client->Follow(group.directory(), cluster_);
      }
    };
    store.closing = [this] {
      for (Client* client : clients()) client->Detach();
    };
  }
  store.attach = [this](member::StoreCopy& group) {
    serving_.emplace(group);
    Poll();
  };
  store.detach = [this] {
    SetReady(false);
    serving_.reset();
  };
  store_.emplace(host_, std::move(store));
}

void HostedNode::SetReady(bool ready) {
  if (std::exchange(ready_, ready) == ready) return;
  for (Client* client : clients()) client->SetServes(ready);
}

// Takes the next step that the store lacks. Clients wait for this member's disks, because an upload
// would otherwise find no room in a new cluster.
void HostedNode::Poll() {
  if (!serving_ || serving_->proposing) return;
  PollAfter(kNodePollInterval);
  if (!serving_->manager) {
    const pb::LedgerState state = ReadLedgerState(serving_->group.store());
    if (state.store_id() == 0) return StartLedger();
    if (MaybeUpgradeLedger(state)) return;
    if (state.store_id() != key_.store) {
      key_ = KeyOfToken(serving_->group.store(), cluster_, kMemberId);
      registered_ = 0;
      roster_ = ReadRoster(serving_->group.store(), cluster_, 0);
      if (data_) data_->SetKey(key_, roster_);
    }
    if (Status s = StartManager(); !s.ok() && errors_.Allow(env_.executor.Now()))
      log::Error("this member cannot repair or free the bytes of objects", {{"error", s}});
  }
  FollowRoutes();
  FollowRoster();
  if (AwaitsEncryption()) return StartEncryption();
  const bool awaits_clocks = host_.UseClock().awaits_answers();
  if (awaits_clocks) PollAfter(kProposalRetry);
  SetReady(!awaits_clocks && (options_.disks.empty() || registered_ > 0));
  if (disks_.store_id == key_.store) Register();
}

// Only members are trusted to carry the connections of others.
void HostedNode::FollowRoutes() {
  const NodeRecords nodes = ReadNodes(serving_->group.store());
  bridge::Routes routes;
  for (const pb::NodeRecord& node : nodes) routes.targets.push_back({node.address()});
  for (const membership::Member& third : host_.cluster().members) {
    if (third.id == options_.self || third.is_witness) continue;
    const auto node = std::ranges::find(nodes, third.name, &pb::NodeRecord::name);
    if (node != nodes.end() && !node->standalone()) {
      routes.thirds.push_back({node->address()});
    } else {
      for (env::Address& peer_port : membership::AddressesOf(third.peer_urls))
        routes.thirds.push_back(std::move(peer_port));
    }
  }
  if (routes == routes_) return;
  routes_ = routes;
  if (data_) data_->SetRoutes(std::move(routes));
}

void HostedNode::FollowRoster() {
  if (auto newer = ReadRoster(serving_->group.store(), cluster_, roster_ ? roster_->version : 0)) {
    roster_ = std::move(newer);
    if (data_) data_->SetKey(key_, roster_);
  }
  if (serving_->port) serving_->port->roster = roster_;
}

void HostedNode::PollAfter(env::Duration pause) {
  timer_.After(pause, [this] { Poll(); });
}

void HostedNode::Propose(std::string_view command, Manager::Applied done) {
  serving_->group.replica().Propose(command, env_.executor.Now() + kProposalTimeout,
                                    serving_->lifetime.Guard(std::move(done)));
}

// Polls again afterwards, which repeats a command that has failed.
void HostedNode::Submit(const char* step, const pb::LedgerCommand& command,
                        std::function<void(const Status&)> done) {
  serving_->proposing = true;
  Propose(EncodeCommand(command),
          [this, step, done = std::move(done)](const Result<std::string>& outcome) {
            serving_->proposing = false;
            PollAfter(outcome.ok() ? env::Duration(0) : kProposalRetry);
            NoteOutcome(step, outcome);
            if (done) done(outcome.status());
          });
}

// An alarm may refuse each repetition for as long as it lasts.
void HostedNode::NoteOutcome(const char* step, const Result<std::string>& outcome) {
  if (!outcome.ok() && failed_steps_.Allow(env_.executor.Now()))
    background::LogFailure(step, std::string(kStoreName))(outcome);
}

// Proposes the next switch to today's rules that the ledger lacks. A new store needs some too, because
// a member of 0.5.0 would not read them from Start. True: the store must not serve yet.
bool HostedNode::MaybeUpgradeLedger(const pb::LedgerState& state) {
  has_old_tokens_ = false;
  pb::LedgerCommand command;
  if (!ReadTokens(serving_->group.store()).old_retired()) {
    if (!MayRetireOldTokens()) return true;
    *command.mutable_tokens() = FirstTokenChange();
  } else if (PredatesFormat5(state)) {
    command.set_refuse_twins(true);
  } else if (PredatesFormat6(state)) {
    command.set_share_machines(true);
  } else {
    return false;
  }
  Submit("upgrade the ledger", command);
  return true;
}

// Nodes with tokens of 0.3.0 may still work with a member of 0.5.0, and retiring cannot be undone.
// Only one that runs counts, because a majority must suffice for stopped data. Without a leader, this
// member cannot tell which ones run.
bool HostedNode::MayRetireOldTokens() {
  if (serving_->group.replica().leader() == kNobody) return false;
  const member::ClusterState& cluster = host_.cluster();
  // After a start, the default store may not have replayed the members' versions yet. And the leader
  // may connect before an old member does.
  const bool may_connect = env_.executor.Now() - started_ < kTimeToConnect;
  if (cluster.agreed < (may_connect ? version::kSeventh : version::kSixth)) return false;
  has_old_tokens_ = std::ranges::any_of(host_.peer_stats(), [&](const transport::PeerStats& peer) {
    const auto speaks = cluster.speaks.find(peer.peer);
    const std::optional<membership::Member> other = cluster.Find(peer.peer);
    return peer.connected && other && !other->is_witness && speaks != cluster.speaks.end() &&
           speaks->second.highest == version::kSixth;
  });
  if (has_old_tokens_ && errors_.Allow(env_.executor.Now()))
    log::Error("this member serves no objects", {{"reason", kOldTokensAdvice}});
  return cluster.serves && !has_old_tokens_;
}

// Its secret counts only if the members have none yet.
pb::TokenChange HostedNode::FirstTokenChange() {
  pb::TokenChange change;
  change.mutable_members_secret()->resize(kPortSecretBytes);
  env_.executor.FillSecret(*change.mutable_members_secret());
  change.set_retire_old(true);
  return change;
}

void HostedNode::StartLedger() {
  pb::LedgerCommand command;
  command.mutable_start()->set_store_id(env_.executor.random().Next() | 1);
  command.mutable_start()->set_secret("unused");  // the format demands one
  *command.mutable_start()->mutable_tokens() = FirstTokenChange();
  command.mutable_start()->set_cluster(cluster_.value);
  command.mutable_start()->set_awaits_machines(host_.cluster().members.size() != 1);
  *command.mutable_start()->mutable_coding() = UsualCoding();
  Submit("start the ledger", command);
}

// A member with a master key takes no client before this ends, so it never stores a plain byte.
bool HostedNode::AwaitsEncryption() const {
  return !options_.session.master_key_file.empty() &&
         ReadLedgerState(serving_->group.store()).encrypted_from() == 0 &&
         !apply::IsFenced(serving_->group.store());
}

void HostedNode::StartEncryption() {
  const Result<pb::WrappedKeys> keys =
      AddDataKey({}, ReadMasterKeys(env_.files, options_.session.master_key_file), env_.executor);
  if (!keys.ok()) {
    unencrypted_ = keys.status().message();
    if (errors_.Allow(env_.executor.Now()))
      log::Warn("this member serves no objects until it can encrypt them",
                {{"reason", keys.status()}});
    return PollAfter(kProposalRetry);
  }
  pb::LedgerCommand command;
  *command.mutable_add_key() = *keys;
  Submit("begin to encrypt", command);
}

Status HostedNode::StartManager() {
  if (options_.wrap && network_ == nullptr) {
    auto network = options_.wrap(env_);
    if (!network.ok()) return network.status();
    network_ = *std::move(network);
  }
  member::StoreCopy& group = serving_->group;
  Port& port = serving_->port.emplace(
      Port{env_.executor, network_ ? *network_ : env_.network, options_.port, key_});
  port.bridges->Follow([this] { return routes_; });
  serving_->nodes = NewNodeClient(port);
  const auto catch_up = [this, &group](absl::AnyInvocable<void(Status)> done) {
    group.replica().ReadIndex(env_.executor.Now() + kProposalTimeout,
                              serving_->lifetime.Guard(std::move(done)));
  };
  const Manager::Parts parts{
      .executor = env_.executor,
      .store = group.store(),
      .nodes = *serving_->nodes,
      .cluster = cluster_,
      .leads = [this, &group] { return group.replica().leader() == options_.self; },
      .propose = std::bind_front(&HostedNode::Propose, this),
      .catch_up = catch_up,
      .is_member = std::bind_front(&HostedNode::IsMember, this),
      .clock = host_.UseClock(),
      .store_name = kStoreName};
  serving_->manager.emplace(parts, options_.manager);
  serving_->manager->ReportTo(host_.board());
  serving_->checks.emplace(parts);
  if (options_.backup_loops == nullptr) return OkStatus();
  serving_->block_calls.emplace(parts, port, options_.name,
                                BackupLoops{*options_.backup_loops, options_.loops, options_.wrap,
                                            [this] { return routes_; }});
  return OkStatus();
}

// In doubt it is one. A member that has just been added has no name yet.
bool HostedNode::IsMember(std::string_view name) {
  if (!host_.cluster().serves) return true;
  return std::ranges::any_of(host_.cluster().members, [name](const membership::Member& member) {
    return member.name.empty() || member.name == name;
  });
}

// The record may also be wrong because a command of an earlier start was applied late, or because
// the member has got another peer URL. Its `disk_copies` changes when other machines come or go.
void HostedNode::Register() {
  const NodeRecords nodes = ReadNodes(serving_->group.store());
  pb::LedgerCommand command;
  pb::NodeRecord& node = *command.mutable_register_node();
  node.set_name(options_.name);
  node.set_zone(options_.zone);
  node.set_address(OwnAddress());
  for (const pb::DiskRecord& disk : disks_.open) *node.add_disks() = disk;
  node.set_disk_copies(PlanDiskCopies(node, ReadLedgerState(serving_->group.store()), nodes,
                                      options_.disk_copies, disks_.shares_room));
  const auto is_recorded = [&](const pb::NodeRecord& known) {
    return known.name() == node.name() && known.address() == node.address() &&
           known.disk_copies() == node.disk_copies();
  };
  const bool recorded = disks_.open.empty() || std::ranges::any_of(nodes, is_recorded);
  if (node.address().empty() || (registered_ == disk_lists_ && recorded)) return;
  if (node.disk_copies() > 1 && disks_.shares_room && errors_.Allow(env_.executor.Now()))
    log::Warn("some disks for objects share a file system, so their copies may be lost together");
  Submit("register the disks", command, [this, list = disk_lists_](const Status& outcome) {
    if (outcome.code() == StatusCode::kFailedPrecondition) return OnRefused(outcome.message());
    if (!outcome.ok()) return;
    registered_ = list;
    twin_.clear();
  });
}

// This member takes no clients meanwhile. Its writers would take the clone for the original.
void HostedNode::OnRefused(const std::string& twin) {
  if (std::exchange(twin_, twin) != twin)
    log::Error("cannot use a disk for objects", {{"error", twin}});
  registered_ = 0;
  SetReady(false);
  PollAfter(kNodePollInterval);
}

// Empty: it is not known at the moment.
std::string HostedNode::OwnAddress() {
  if (options_.advertise) return options_.advertise->text;
  const auto self = host_.cluster().Find(options_.self);
  if (!self || self->peer_urls.empty()) return "";
  const std::string& bound = data_->bound().text;
  Result<membership::Url> url = membership::ParseUrl(self->peer_urls.front());
  if (!url.ok() || url->port.empty()) return bound;
  const bool secure = options_.listen.front().text.starts_with(tls::kPrefix);
  url->scheme = secure ? membership::Scheme::kHttps : membership::Scheme::kHttp;
  url->port = bound.substr(bound.rfind(':') + 1);
  return url->ToAddress().text;
}

}  // namespace

Result<std::unique_ptr<Node>> Node::Make(env::Loops& loops, member::HostView& host,
                                         NodeOptions options) {
  auto node = std::make_unique<HostedNode>(loops.env(), host, std::move(options));
  if (Status s = node->Build(loops); !s.ok()) return s;
  return std::unique_ptr<Node>(std::move(node));
}

}  // namespace cairn::objects
