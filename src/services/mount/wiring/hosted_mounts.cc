#include "src/services/mount/wiring/hosted_mounts.h"

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/member/member_options.h"
#include "src/cluster/member/service_store.h"
#include "src/objects/node/loop_group.h"
#include "src/objects/node/node.h"
#include "src/objects/node/store_kind.h"
#include "src/services/mount/cleaner/cleaner.h"
#include "src/services/mount/cleaner/tenancy.h"
#include "src/services/mount/gateway/port.h"

namespace cairn::mount {
namespace {

// The cleaners of one loop's copies.
class Cleaners final : private member::GroupObserver {
 public:
  Cleaners(member::HostView& host, objects::Node& node, HostedMounts& mounts,
           const HostedMountsOptions& options)
      : host_(host), node_(node), mounts_(mounts), options_(options) {
    host_.AddObserver(this);
  }
  ~Cleaners() { host_.RemoveObserver(this); }

  uint64_t copied_bytes() const { return copied_bytes_; }

 private:
  void OnOpened(member::StoreCopy& group) override {
    if (group.kind() != kStoreKind) return;
    env::Executor& executor = host_.executor();
    CleanerParts parts{host_, group, {executor, node_}, options_.cleaner, nullptr, copied_bytes_};
    if (mounts_.has_gateway())
      parts.copy = std::bind_front(&HostedMounts::Copy, &mounts_, std::ref(executor), group.id());
    cleaners_.try_emplace(group.id(), std::move(parts), options_.urls);
  }
  void OnClosing(member::StoreCopy& group) override { cleaners_.erase(group.id()); }

  member::HostView& host_;
  objects::Node& node_;
  HostedMounts& mounts_;
  const HostedMountsOptions& options_;
  uint64_t copied_bytes_ = 0;
  std::map<GroupId, Cleaner> cleaners_;
};

class MountsOnHost final : public HostedMounts {
 public:
  MountsOnHost(member::HostView& host, objects::Node& node, HostedMountsOptions options)
      : host_(host),
        node_(node),
        options_(std::move(options)),
        runner_(node.host().executor(), std::string(objects::kStoreName),
                options_.cleaner.sweep_delay),
        free_removed_(
            runner_, "free removed file systems", "segments",
            std::bind_front(FreeFormerTenants, std::ref(node), options_.cleaner.request_timeout),
            std::bind_front(MayFreeFormerTenants, std::ref(node))) {
    runner_.ReportTo(host.board());
  }

  Status Start() {
    if (Status s = has_gateway() ? OpenGateway() : OkStatus(); !s.ok()) return s;
    for (member::HostView* view : host_.views())
      cleaners_.emplace_back(*view, node_, *this, options_);
    return OkStatus();
  }

  bool has_gateway() const override { return !options_.listen.empty(); }

  env::Future<Result<std::vector<NewSegment>>> Copy(env::Executor& from, GroupId group,
                                                    std::vector<Source> sources,
                                                    uint64_t floor) override {
    using Copied = Result<std::vector<NewSegment>>;
    auto work = [this, tenant = Tenant{group, floor},
                 bytes = std::move(sources)](env::Reply<Copied> reply) mutable {
      port_->Copy(std::move(bytes), tenant, std::move(reply));
    };
    return env::Ask<Copied>(from, *data_, std::move(work));
  }

  Figures FiguresOf(env::Lane loop) const override {
    host_.On(loop).executor().AssertCurrent();
    const uint64_t copied_bytes = cleaners_[loop].copied_bytes();
    if (!has_gateway()) return {.copied_bytes = copied_bytes};
    return {coordinators_[loop].stats(), coordinators_[loop].links(), copied_bytes};
  }

  void Shutdown(env::Task done) override {
    if (!has_gateway()) return host_.executor().Post(std::move(done));
    data_->Post([this, then = std::move(done)]() mutable {
      port_->Shut();
      host_.executor().Post(std::move(then));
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
    port_.emplace(loops, options_.gateway, to_coordinator_, host_.lane());
    for (member::HostView* view : host_.views()) {
      Bridge<PortSide>& to_port = to_port_.emplace_back(view->executor(), *data_);
      to_port.Connect(*port_);
      Coordinator& coordinator = coordinators_.emplace_back(
          Coordinator::Parts{*view, to_port, coordinators_, options_.check_password,
                             node_.host().executor(), [this] { return node_.store(); }},
          options_.gateway);
      to_coordinator_.emplace_back(*data_, view->executor()).Connect(coordinator);
    }
    for (const env::Address& address : options_.listen) {
      const Result<env::Address> bound = port_->Listen(address);
      if (!bound.ok()) return bound.status();
      log::Info("serving mounts", {{"address", bound->text}});
    }
    return OkStatus();
  }

  member::HostView& host_;
  objects::Node& node_;
  const HostedMountsOptions options_;
  // The gateway. `to_coordinator_` and `port_` are the first data loop's.
  env::Executor* data_ = nullptr;
  std::vector<std::unique_ptr<env::Network>> networks_;  // of each data loop; none without TLS
  Bridges<CoordinatorSide> to_coordinator_;
  Bridges<PortSide> to_port_;
  std::deque<Coordinator> coordinators_;  // by env::Lane
  std::optional<MountPort> port_;
  std::deque<Cleaners> cleaners_;  // likewise
  // These two are on the loop of `files`.
  background::Runner runner_;
  background::Job free_removed_;
};

}  // namespace

void AddStoreKind(member::HostOptions& options) {
  member::StoreKind& kind = options.kinds[std::string(kStoreKind)];
  kind.make = [](const member::MachineParts& parts) {
    return Machine::Open(parts.store, parts.lessor, parts.alarms, &parts.directory);
  };
  kind.adjust = member::KeepShortHistory;
}

Result<std::unique_ptr<HostedMounts>> HostedMounts::Make(member::HostView& host,
                                                         objects::Node& node,
                                                         HostedMountsOptions options) {
  auto mounts = std::make_unique<MountsOnHost>(host, node, std::move(options));
  if (Status s = mounts->Start(); !s.ok()) return s;
  return std::unique_ptr<HostedMounts>(std::move(mounts));
}

}  // namespace cairn::mount
