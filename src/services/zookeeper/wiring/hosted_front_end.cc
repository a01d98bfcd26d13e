#include "src/services/zookeeper/wiring/hosted_front_end.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "src/base/log.h"
#include "src/env/log_limit.h"
#include "src/net/tls/network.h"
#include "src/services/zookeeper/machine/machine.h"
#include "src/services/zookeeper/machine/saved_record.h"
#include "src/services/zookeeper/wiring/host_members.h"
#include "src/services/zookeeper/wiring/space.h"

namespace cairn::zookeeper {
namespace {

// ZooKeeper's clients never read the past, and never ask for a compaction. Only a member that
// catches up by an increment needs some history.
constexpr env::Duration kZooKeeperHistory = env::seconds(60);
constexpr size_t kZooKeeperEntryCacheBytes = 16 << 20;
constexpr env::Duration kCreateRetry = env::milliseconds(100);
constexpr env::Duration kCreatePatience = env::seconds(5);

class HostedFrontEndImpl final : public HostedFrontEnd, private member::GroupObserver {
 public:
  HostedFrontEndImpl(const env::Env& env, member::Host& host, HostedFrontEndOptions options)
      : executor_(env.executor),
        host_(host),
        options_(std::move(options)),
        front_end_(FrontEnd::Create(env, options_.options, options_.words)),
        follow_(executor_, [this] { Follow(); }) {}
  ~HostedFrontEndImpl() override {
    if (members_) host_.RemoveObserver(this);
    executor_.Cancel(create_timer_);
    executor_.Cancel(copy_timer_);
  }

  Status Start();
  Facts& facts() override { return *front_end_; }
  FrontEnd::Load load() const override { return front_end_->load(); }
  void Shutdown(env::Duration grace, env::Task done) override {
    front_end_->Shutdown(grace, std::move(done));
  }

 private:
  void OnOpened(member::GroupMember& group) override;
  void OnClosing(member::GroupMember& group) override;
  void OnStoresChanged() override { follow_.Request(); }
  // Acts on the present state of the store and of this member's copy.
  void Follow();
  void CreateStore();
  void WarnIfNoCopyComes();

  env::Executor& executor_;
  member::Host& host_;
  const HostedFrontEndOptions options_;
  std::optional<HostMembers> members_;  // once it listens
  const std::unique_ptr<FrontEnd> front_end_;
  member::GroupMember* group_ = nullptr;  // null while the store is not open here
  std::optional<Space> space_;
  bool attached_ = false, creating_ = false;
  env::TurnTask follow_;
  env::TimerId create_timer_, copy_timer_;
  env::LogLimit warnings_;
};

Status HostedFrontEndImpl::Start() {
  // Curator replaces the address that it was given by this one, with or without TLS. So a member
  // with TLS names none.
  std::string own;
  bool secure = false;
  for (const env::Address& address : options_.listen) {
    const Result<env::Address> bound = front_end_->Listen(address);
    if (!bound.ok()) return bound.status();
    log::Info("serving ZooKeeper's clients", {{"address", bound->text}});
    secure = secure || address.text.starts_with(tls::kPrefix);
    if (own.empty() && !address.text.starts_with("unix:")) own = bound->text;
  }
  members_.emplace(executor_, host_, options_.self, options_.advertise.value_or(secure ? "" : own));
  warnings_.Allow(executor_.Now());  // a new cluster needs a moment, which is worth no warning
  host_.AddObserver(this);
  follow_.Request();
  return OkStatus();
}

void HostedFrontEndImpl::OnOpened(member::GroupMember& group) {
  if (group.name() != kStoreName || group.kind() != kStoreName) return;
  // A store that was removed may close after its successor has opened.
  if (group_ != nullptr) OnClosing(*group_);
  group_ = &group;
  space_.emplace(group, options_.self, options_.quota_bytes);
  follow_.Request();
}

void HostedFrontEndImpl::OnClosing(member::GroupMember& group) {
  if (&group != group_) return;
  if (std::exchange(attached_, false)) front_end_->Detach();
  space_.reset();
  group_ = nullptr;
}

void HostedFrontEndImpl::Follow() {
  const placement::StoreRecord* store = host_.stores().Find(kStoreName);
  if (store == nullptr || store->kind != kStoreName) {
    CreateStore();
  } else if (group_ == nullptr) {
    host_.Hurry(store->group);
    WarnIfNoCopyComes();
  }
  const bool serves = group_ != nullptr && group_->serves();
  if (std::exchange(attached_, serves) == serves) return;
  if (!serves) return front_end_->Detach();
  front_end_->Attach({group_->replica(), static_cast<Machine&>(group_->kind_applier()), *members_,
                      options_.self,
                      [this](const Status& why) { group_->failures().OnReadFailed(why); }});
}

void HostedFrontEndImpl::WarnIfNoCopyComes() {
  if (copy_timer_ != env::TimerId()) return;
  copy_timer_ = executor_.Schedule(executor_.Now() + kCreatePatience, [this] {
    copy_timer_ = {};
    if (group_ != nullptr) return;
    log::Warn(
        "ZooKeeper's clients are refused, because this member has no copy of their store yet; a "
        "learner gets one after `etcdctl member promote`");
  });
}

void HostedFrontEndImpl::CreateStore() {
  if (std::exchange(creating_, true)) return;
  const std::string name(kStoreName);
  host_.admin().Create(
      {.name = name, .kind = name, .where = {.copies = placement::kEverywhere}},
      executor_.Now() + kCreatePatience, [this](const Result<placement::StoreRecord>& made) {
        const placement::StoreRecord* store = host_.stores().Find(kStoreName);
        const bool exists = store != nullptr && store->kind == kStoreName;
        if (!made.ok() && !exists && warnings_.Allow(executor_.Now())) {
          log::Warn("ZooKeeper's clients are refused, because their store cannot be made yet",
                    {{"error", made.status()}});
        }
        create_timer_ = executor_.Schedule(executor_.Now() + kCreateRetry, [this] {
          creating_ = false;
          Follow();
        });
      });
}

}  // namespace

void AddStoreKind(member::HostOptions& options) {
  member::StoreKind& kind = options.kinds[std::string(kStoreName)];
  kind.make = [](const member::MachineParts& parts) -> Result<std::unique_ptr<apply::KindApplier>> {
    auto machine = Machine::Open(parts.store, parts.lessor, parts.alarms);
    if (!machine.ok()) return machine.status();
    return std::unique_ptr<apply::KindApplier>(*std::move(machine));
  };
  kind.save = SavedRecord;
  kind.adjust = [](member::GroupOptions& group) {
    group.auto_compaction = {.period = kZooKeeperHistory};
    // The memory is of more use for values, because each write reads its node.
    size_t& entries = group.replica.raft.max_cache_bytes;
    entries = std::min(entries, kZooKeeperEntryCacheBytes);
  };
}

Result<std::unique_ptr<HostedFrontEnd>> HostedFrontEnd::Make(const env::Env& env,
                                                             member::Host& host,
                                                             HostedFrontEndOptions options) {
  auto made = std::make_unique<HostedFrontEndImpl>(env, host, std::move(options));
  if (Status s = made->Start(); !s.ok()) return s;
  return std::unique_ptr<HostedFrontEnd>(std::move(made));
}

}  // namespace cairn::zookeeper
