// For tests: members as shipped, usually three, each on a machine of one simulated world.
#pragma once

#include <absl/functional/function_ref.h>
#include <gtest/gtest.h>

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/base/log.h"
#include "src/cluster/member/host.h"
#include "src/cluster/membership/member.h"
#include "src/env/sim/loops.h"
#include "src/env/sim/network.h"
#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/services/etcd/wiring/store_kind.h"
#include "src/store/command/command.h"

namespace cairn::member {

// A base class for tests. It starts no member by itself.
class TrioBase {
 public:
  static constexpr size_t kMembers = 3;
  // Changes options for a test; `process` is the one that starts.
  using Adjust = std::function<void(MemberOptions&, env::sim::Process& process)>;

  TrioBase(const TrioBase&) = delete;
  TrioBase& operator=(const TrioBase&) = delete;

 protected:
  explicit TrioBase(uint64_t seed, const env::sim::WorldOptions& options = {},
                    size_t count = kMembers)
      : world_(seed, options),
        processes_(count),
        members_(count),
        opened_(count),
        followers_(count) {
    log::SetSink([](log::Level, std::string_view, std::span<const log::Field>) {},
                 log::Level::kError);
    std::vector<NodeId> ids;
    for (size_t i = 0; i < count; ++i) {
      membership::Member m;
      m.peer_urls = {"http://m" + std::to_string(i) + ":2380"};
      m.id = membership::MemberId(m.peer_urls, "sim");
      ids.push_back(m.id);
      first_.push_back(m);
      hosts_.push_back(&world_.AddHost("m" + std::to_string(i)));
    }
    cluster_ = membership::MakeClusterId(ids);
  }
  ~TrioBase() { log::SetSink(nullptr, log::Level::kWarn); }

  // Stops all members. For the test's destructor, because members may still call the test while
  // they stop.
  void End() {
    for (env::sim::Host* host : hosts_) host->Kill(env::sim::CrashKind::kProcess);
    world_.RunFor(env::milliseconds(1));
  }
  // Starts a member that is down; `died` runs when it stops. The result of Open is in opened_.
  void Start(
      size_t i, const Adjust& adjust, std::function<void()> died = [] {}) {
    hosts_[i]->Start([this, i, adjust, died = std::move(died)](env::sim::Process& process) {
      process.OnDeath([this, i, died] {
        if (processes_[i]) processes_[i]->StopLoops();
        on_dying_(i);
        members_[i] = nullptr;
        processes_[i].reset();
        died();
      });
      MemberOptions o;
      o.cluster = cluster_;
      o.self = first_[i].id;
      o.members = first_;
      o.listen_peers = {{"m" + std::to_string(i) + ":2380"}};
      o.wal.directory = "/data/wal";
      o.wal.segment_bytes = 64 << 10;
      o.store_folder = "/data/store";
      o.files = SimFilesKind();
      etcd::AddStoreKind(o);
      env::sim::SimLoops loops(process);
      o.loops.source = &loops;
      adjust(o, process);
      auto host = Host::Open(process.env(), std::move(o));
      opened_[i] = host.status();
      if (!host.ok()) return;
      processes_[i] = std::move(*host);
      followers_[i].first = &members_[i];
      followers_[i].tell = [this, i] { on_closing_(i); };
      processes_[i]->AddObserver(&followers_[i]);
      on_started_(i, process);
    });
  }

  void Kill(size_t i, env::sim::CrashKind kind = env::sim::CrashKind::kProcess) {
    hosts_[i]->Kill(kind);
    world_.RunFor(env::milliseconds(1));
  }
  // Cuts a member off from the others: its outgoing messages, its incoming ones, or both.
  void Cut(size_t i, bool sends = true, bool hears = true) {
    for (size_t j = 0; j < hosts_.size(); ++j) {
      if (j != i && sends) world_.network().Block(*hosts_[i], *hosts_[j]);
      if (j != i && hears) world_.network().Block(*hosts_[j], *hosts_[i]);
    }
  }

  // Runs until `done` is true. Returns false if that takes longer than `bound`.
  bool Until(env::Duration bound, absl::FunctionRef<bool()> done) {
    return world_.RunUntil(world_.now() + bound, done);
  }
  bool Until(absl::FunctionRef<bool()> done) { return Until(env::seconds(60), done); }

  static std::string Command(command::Kind kind, const google::protobuf::Message& request) {
    std::string command;
    command::Encode(kind, request.SerializeAsString(), &command);
    return command;
  }
  // Of a running member's first group.
  env::Executor& FirstLoop(size_t i) {
    return processes_[i] ? processes_[i]->executor().loop() : *hosts_[i]->process();
  }
  // Proposes a command at a running member. The outcome is empty until the member answers.
  using Outcome = std::shared_ptr<const std::optional<Status>>;
  Outcome Propose(size_t i, command::Kind kind, const google::protobuf::Message& request,
                  env::Duration timeout = env::seconds(5)) {
    const auto outcome = std::make_shared<std::optional<Status>>();
    FirstLoop(i).Post([=, this, command = Command(kind, request)] {
      if (members_[i] == nullptr) return;
      replica::Replica& replica = members_[i]->replica();
      const env::Time deadline = members_[i]->env().executor.Now() + timeout;
      const auto done = [outcome](const Result<std::string>& r) { *outcome = r.status(); };
      if (kind == command::Kind::kMemberAdd || kind == command::Kind::kMemberRemove) {
        return replica.ProposeConfChange(command, deadline, done);
      }
      replica.Propose(command, deadline, done);
    });
    return outcome;
  }
  Status ProposeAndWait(size_t i, command::Kind kind, const google::protobuf::Message& request,
                        env::Duration timeout = env::seconds(5)) {
    const Outcome outcome = Propose(i, kind, request, timeout);
    Until(timeout + env::seconds(1), [&] { return outcome->has_value(); });
    return outcome->value_or(Status(StatusCode::kUnknown, "no answer"));
  }
  static etcdserverpb::PutRequest PutOf(const std::string& key, const std::string& value = "") {
    etcdserverpb::PutRequest put;
    put.set_key(key);
    put.set_value(value);
    return put;
  }

  env::sim::World world_;
  std::vector<env::sim::Host*> hosts_;
  std::vector<membership::Member> first_;
  ClusterId cluster_;
  std::vector<std::unique_ptr<Host>> processes_;  // null while the member is down
  std::vector<GroupMember*> members_;             // their first groups
  std::vector<Status> opened_;

  // They run right after a member's Host has opened, and right before it is destroyed.
  std::function<void(size_t, env::sim::Process&)> on_started_ = [](size_t, env::sim::Process&) {};
  std::function<void(size_t)> on_dying_ = [](size_t) {};
  // Runs when a member's first group closes, right before it opens again.
  std::function<void(size_t)> on_closing_ = [](size_t) {};
  // How often a member's first group has closed in a living process.
  int closings(size_t i) const { return followers_[i].closings; }

 private:
  struct Follower final : GroupObserver {
    void OnOpened(StoreCopy& group) override {
      if (group.id() == kFirstGroup) *first = &GroupMember::Of(group);
    }
    void OnClosing(StoreCopy& group) override {
      if (group.id() != kFirstGroup) return;
      *first = nullptr;
      ++closings;
      tell();
    }
    GroupMember** first = nullptr;
    std::function<void()> tell;
    int closings = 0;
  };
  std::vector<Follower> followers_;
};

}  // namespace cairn::member
