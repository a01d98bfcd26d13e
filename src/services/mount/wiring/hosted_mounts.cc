#include "src/services/mount/wiring/hosted_mounts.h"

#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/apply/site.h"
#include "src/cluster/member/service_store.h"
#include "src/env/lanes.h"
#include "src/objects/node/loop_group.h"
#include "src/objects/node/node.h"
#include "src/objects/node/store_kind.h"
#include "src/services/mount/cleaner/cleaner.h"
#include "src/services/mount/cleaner/tenancy.h"
#include "src/services/mount/gateway/port.h"

namespace cairn::mount {
namespace {

class MountsOnHost final : public HostedMounts, private member::GroupObserver {
 public:
  MountsOnHost(env::Executor& main, member::HostView& host, objects::Node& node,
               HostedMountsOptions options)
      : main_(main),
        host_(host),
        node_(node),
        options_(std::move(options)),
        runner_(main, std::string(objects::kStoreName), options_.cleaner.sweep_delay),
        free_removed_(
            runner_, "free removed file systems", "segments",
            std::bind_front(
                FreeFormerTenants,
                FormerTenants{main, options_.cleaner.request_timeout, [this] { return LedFiles(); },
                              [this](GroupId group) { return IsRemoved(group); }}),
            [this] { return LedFiles().has_value(); }) {}
  ~MountsOnHost() override { host_.RemoveObserver(this); }

  Status Start() {
    if (Status s = options_.listen.empty() ? OkStatus() : OpenGateway(); !s.ok()) return s;
    host_.AddObserver(this);
    return OkStatus();
  }

  Coordinator* coordinator() override { return coordinator_ ? &*coordinator_ : nullptr; }
  uint64_t copied_bytes() const override { return copied_bytes_; }
  void AddReports(background::JobReports* reports) const override {
    runner_.AddReports(reports);
    for (const auto& [group, cleaner] : cleaners_) cleaner.AddReports(reports);
  }

  void Shutdown(env::Task done) override {
    if (!port_) return main_.Post(std::move(done));
    data_->Post([this, then = lifetime_.Guard(std::move(done))]() mutable {
      port_->Shut();
      main_.Post(std::move(then));
    });
  }

 private:
  Status OpenGateway() {
    std::vector<DataLoops::Loop> loops;
    const std::vector<objects::Writer> writers = node_.writers();
    for (const objects::Writer& writer : writers) {
      if (!networks_.empty()) {
        networks_.push_back(objects::TlsLike(networks_.front().get(), writer.env,
                                             options_.gateway.max_connections / writers.size()));
      } else if (options_.wrap) {
        auto network = options_.wrap(writer.env);
        if (!network.ok()) return network.status();
        networks_.push_back(*std::move(network));
      }
      loops.push_back({writer, options_.wrap ? *networks_.back() : writer.env.network});
    }
    data_ = &loops.front().writer.env.executor;
    for (env::Executor* lane : host_.lanes()) {
      to_coordinator_.emplace_back(*data_, *lane);
      to_port_.emplace_back(*lane, *data_);
    }
    coordinator_.emplace(
        Coordinator::Parts{main_, host_, to_port_, [this] { return node_.store(); }},
        options_.gateway);
    port_.emplace(loops, options_.gateway, to_coordinator_);
    for (auto& bridge : to_coordinator_) bridge.Connect(*coordinator_);
    for (auto& bridge : to_port_) bridge.Connect(*port_);
    for (const env::Address& address : options_.listen) {
      const Result<env::Address> bound = port_->Listen(address);
      if (!bound.ok()) return bound.status();
      log::Info("serving mounts", {{"address", bound->text}});
    }
    return OkStatus();
  }

  void OnOpened(member::GroupMember& group) override {
    if (group.kind() != kStoreKind) return;
    CleanerParts parts{.executor = group.env().executor,
                       .store = group.store(),
                       .replica = group.replica(),
                       .machine = Machine::Of(group.kind_applier()),
                       .cluster = host_.group().cluster().id(),
                       .group = group.id(),
                       .name = group.name(),
                       .self = options_.self,
                       .options = options_.cleaner,
                       .serves = [&group] { return group.serves(); },
                       .files = [this] { return Files(); },
                       .copy = nullptr,
                       .copied_bytes = copied_bytes_,
                       .allows = [this](version::Version format) { return Allows(format); },
                       .reached_ms = [&group] { return group.UseClock().ReachedMs(); }};
    parts.has_origin = !group.record().origin.empty();
    if (port_) parts.copy = std::bind_front(&MountsOnHost::Copy, this, group.id());
    cleaners_.try_emplace(group.id(), std::move(parts), options_.urls);
  }
  void OnClosing(member::GroupMember& group) override { cleaners_.erase(group.id()); }

  // Between the two posts, `done` only travels.
  void Copy(GroupId group, std::vector<Source> sources, uint64_t floor,
            CleanerParts::Copied done) override {
    auto back = [this, done = std::move(done)](Result<std::vector<NewSegment>> segments) mutable {
      main_.Post([then = std::move(done), result = std::move(segments)]() mutable {
        then(std::move(result));
      });
    };
    data_->Post([this, tenant = Tenant{group, floor}, from = std::move(sources),
                 then = std::move(back)]() mutable {
      port_->Copy(std::move(from), tenant, std::move(then));
    });
  }

  // Lanes go on for a moment if the first group cannot be opened again.
  bool Allows(version::Version format) {
    const member::GroupMember* first = host_.Find(kFirstGroup);
    return first != nullptr && first->versions().Allows(format);
  }
  std::optional<FilesCopy> Files() {
    member::GroupMember* files = node_.store();
    if (files == nullptr) return std::nullopt;
    env::EnterMain();  // even a read changes its caches
    return FilesCopy{files->store(), files->replica()};
  }
  std::optional<FilesCopy> LedFiles() {
    std::optional<FilesCopy> files = Files();
    // A standby's `files` has the file systems of another map.
    if (files && files->replica.leader() == options_.self && !apply::IsFenced(files->store))
      return files;
    return std::nullopt;
  }
  // A restored `files` may know a file system that was made during the backup. Another store then
  // gets its group.
  bool IsRemoved(GroupId group) const {
    const placement::StoreRecord* record = host_.stores().Find(group);
    return record != nullptr ? record->kind != kStoreKind : group <= host_.stores().last_group();
  }

  env::Executor& main_;
  member::HostView& host_;
  objects::Node& node_;
  const HostedMountsOptions options_;
  uint64_t copied_bytes_ = 0;
  // The gateway. `to_coordinator_` and `port_` are the first data loop's.
  env::Executor* data_ = nullptr;
  std::vector<std::unique_ptr<env::Network>> networks_;  // of each data loop; none without TLS
  Bridges<CoordinatorSide> to_coordinator_;
  Bridges<PortSide> to_port_;
  std::optional<Coordinator> coordinator_;
  std::optional<MountPort> port_;
  std::map<GroupId, Cleaner> cleaners_;
  background::Runner runner_;
  background::Job free_removed_;
  Lifetime lifetime_;
};

}  // namespace

void AddStoreKind(member::HostOptions& options) {
  member::StoreKind& kind = options.kinds[std::string(kStoreKind)];
  kind.make = [](const member::MachineParts& parts) {
    return Machine::Open(parts.store, parts.lessor, parts.alarms, &parts.directory);
  };
  kind.adjust = member::KeepShortHistory;
  kind.on_lanes = true;
}

Result<std::unique_ptr<HostedMounts>> HostedMounts::Make(env::Executor& main,
                                                         member::HostView& host,
                                                         objects::Node& node,
                                                         HostedMountsOptions options) {
  auto mounts = std::make_unique<MountsOnHost>(main, host, node, std::move(options));
  if (Status s = mounts->Start(); !s.ok()) return s;
  return std::unique_ptr<HostedMounts>(std::move(mounts));
}

}  // namespace cairn::mount
