#include "src/objects/node/standalone_node.h"

#include <optional>
#include <utility>

#include "src/base/wire.h"
#include "src/env/timer.h"
#include "src/objects/client/inspections.h"
#include "src/objects/node/loop_group.h"
#include "src/objects/node/own_disks.h"

namespace cairn::objects {
namespace {

constexpr env::Duration kBetweenDiskChecks = env::seconds(1);

RemoteOptions RemoteOptionsOf(const StandaloneOptions& options, size_t loop) {
  RemoteOptions remote{.token = options.token,
                       .use = options.writes ? PeerKind::kGateway : PeerKind::kDataNode,
                       .port = PartOf(options.port, options.loops)};
  remote.client = PartOf(remote.client, options.loops);
  if (loop == 0) remote.on_contact = options.on_contact;
  if (!options.disks.empty()) remote.session.node = options.token.name;
  return remote;
}

class LinkedStandaloneNode final : public StandaloneNode {
 public:
  LinkedStandaloneNode(env::Loops& loops, StandaloneOptions options)
      : env_(loops.env()),
        options_(std::move(options)),
        group_(env_, loops, options_.loops),
        timer_(env_.executor) {
    std::vector<DataNode*> servers;
    for (size_t i = 0; i < group_.size(); ++i) {
      const env::Env plain = group_.env(i);
      RemoteOptions remote = RemoteOptionsOf(options_, i);
      Loop& loop = loops_.emplace_back();
      loop.network = TlsLike(options_.tls, plain, remote.port.max_connections);
      loop.remote =
          Remote::Make({plain.executor, plain.files, loop.network ? *loop.network : plain.network},
                       std::move(remote));
      servers.push_back(&loop.remote->server());
    }
    DataNode::Link(servers);
    remote_ = loops_.front().remote.get();
    group_.Start();
  }
  ~LinkedStandaloneNode() override { group_.Stop(); }

  void Stop() override { group_.Stop(); }
  DataNode& server() override { return remote_->server(); }
  std::vector<Writer> writers() override {
    std::vector<Writer> all;
    for (const Loop& loop : loops_) {
      const Writer secure = loop.remote->writer();
      all.push_back(
          {group_.env(all.size()), secure.client, secure.session, secure.extents, secure.port});
    }
    return all;
  }
  bool joined() const override {
    return options_.disks.empty() ? !remote_->contact().members.empty() : registered_ > 0;
  }
  size_t open_disks() const override { return list_.open.size(); }
  Status status() const override { return remote_->status().ok() ? refusal_ : remote_->status(); }

  void Begin(env::Address address) override {
    address_ = std::move(address);
    std::vector<DiskOptions> disks;
    disks.reserve(options_.disks.size());
    for (const std::string& path : options_.disks) {
      disks.push_back({.path = path,
                       .mounts_folder = options_.mounts_folder,
                       .log_path = "",
                       .open_files = options_.open_files,
                       .blocks_read_on_loop = BlocksReadOnHomeLoop(group_.size())});
    }
    disks_.emplace(env_, server(), std::move(disks), [this](DiskList list) {
      list_ = std::move(list);
      ++lists_;
      Poll();
    });
    disks_->SetStore(options_.token.key.store);
    Tick();
  }

 private:
  // Each loop has its own link to a member, and so its own roster and session.
  struct Loop {
    std::unique_ptr<env::Network> network;  // null without TLS
    std::unique_ptr<Remote> remote;
  };

  void Tick() {
    timer_.After(kBetweenDiskChecks, [this] {
      disks_->Check();
      Poll();
      Tick();
    });
  }

  // The record may also be wrong because a command of an earlier start was applied late, or because
  // the node was removed while it was cut off.
  void Poll() {
    if (lists_ == 0 || !remote_->client().serves() || std::exchange(calling_, true)) return;
    if (registered_ != lists_) return Register();
    remote_->client().Inspect(EncodeInspection(Inspection::kDataNodes),
                              [this](const Result<std::string>& ports) {
                                if (ports.ok() && !list_.open.empty() && !IsAmong(*ports))
                                  return Register();
                                calling_ = false;
                              });
  }

  bool IsAmong(std::string_view ports) const {
    for (WireReader in(ports); in.ok() && !in.rest().empty();) {
      const std::string_view name = in.String();
      if (in.String() == address_.text && name == options_.token.name) return true;
    }
    return false;
  }

  void Register() {
    pb::LedgerCommand command;
    pb::NodeRecord& node = *command.mutable_register_node();
    node.set_name(options_.token.name);
    node.set_zone(options_.zone);
    node.set_address(address_.text);
    node.set_standalone(true);
    for (const pb::DiskRecord& disk : list_.open) *node.add_disks() = disk;
    for (const std::string& disk : list_.unusable) node.add_unusable(disk);
    remote_->client().Propose(
        EncodeCommand(command), [this, list = lists_](const Result<std::string>& applied) {
          calling_ = false;
          if (applied.ok()) registered_ = list;
          const StatusCode code = applied.status().code();
          const bool refused =
              code == StatusCode::kAlreadyExists || code == StatusCode::kFailedPrecondition;
          refusal_ = refused ? applied.status() : OkStatus();
        });
  }

  const env::Env env_;
  const StandaloneOptions options_;
  env::Address address_;
  DiskList list_;
  uint64_t lists_ = 0;       // how many have come
  uint64_t registered_ = 0;  // the last of them that the store knows
  bool calling_ = false;
  Status refusal_;
  // Each uses only those above it.
  LoopGroup group_;
  std::vector<Loop> loops_;
  Remote* remote_ = nullptr;  // the main loop's
  std::optional<OwnDisks> disks_;
  env::Timer timer_;
};

}  // namespace

std::unique_ptr<StandaloneNode> StandaloneNode::Make(env::Loops& loops, StandaloneOptions options) {
  return std::make_unique<LinkedStandaloneNode>(loops, std::move(options));
}

}  // namespace cairn::objects
