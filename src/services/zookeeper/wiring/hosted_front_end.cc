#include "src/services/zookeeper/wiring/hosted_front_end.h"

#include <optional>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/member/member_options.h"
#include "src/cluster/member/service_store.h"
#include "src/net/tls/network.h"
#include "src/services/zookeeper/machine/machine.h"
#include "src/services/zookeeper/machine/saved_record.h"
#include "src/services/zookeeper/wiring/host_members.h"
#include "src/services/zookeeper/wiring/space.h"

namespace cairn::zookeeper {
namespace {

class HostedFrontEndImpl final : public HostedFrontEnd {
 public:
  HostedFrontEndImpl(const env::Env& env, member::HostView& host, HostedFrontEndOptions options)
      : host_(host),
        options_(std::move(options)),
        front_end_(FrontEnd::Create(env, options_.options, options_.words)) {}

  Status Start();
  Facts& facts() override { return *front_end_; }
  FrontEnd::Load load() const override { return front_end_->load(); }
  void Shutdown(env::Duration grace, env::Task done) override {
    front_end_->Shutdown(grace, std::move(done));
  }

 private:
  void FollowStore();
  void Attach(member::StoreCopy& group);

  member::HostView& host_;
  const HostedFrontEndOptions options_;
  std::optional<HostMembers> members_;  // once it listens
  const std::unique_ptr<FrontEnd> front_end_;
  std::optional<Space> space_;  // while the store is open here
  std::optional<member::ServiceStore> store_;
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
  members_.emplace(host_, options_.advertise.value_or(secure ? "" : own));
  FollowStore();
  return OkStatus();
}

void HostedFrontEndImpl::FollowStore() {
  store_.emplace(host_, member::ServiceStore::Options{
                            .name = std::string(kStoreName),
                            .clients = "ZooKeeper's clients",
                            .opened =
                                [this](member::StoreCopy& group) {
                                  space_.emplace(host_, group, options_.quota_bytes);
                                },
                            .closing = [this] { space_.reset(); },
                            .attach = [this](member::StoreCopy& group) { Attach(group); },
                            .detach = [this] { front_end_->Detach(); }});
}

void HostedFrontEndImpl::Attach(member::StoreCopy& group) {
  front_end_->Attach({group.replica(), static_cast<Machine&>(group.kind_applier()), *members_,
                      options_.self, [&group](const Status& why) { group.OnReadFailed(why); },
                      host_.UseClock(), options_.login_for ? options_.login_for(group) : nullptr,
                      &group.board()});
}

}  // namespace

void AddStoreKind(member::HostOptions& options) {
  member::StoreKind& kind = options.kinds[std::string(kStoreName)];
  kind.make = [](const member::MachineParts& parts) -> Result<std::unique_ptr<apply::KindApplier>> {
    auto machine = Machine::Open(parts.store, parts.lessor, parts.alarms);
    if (!machine.ok()) return machine.status();
    (*machine)->SetUsers(&parts.directory);
    return std::unique_ptr<apply::KindApplier>(*std::move(machine));
  };
  kind.save = SavedRecord;
  kind.adjust = member::KeepShortHistory;
  kind.single = true;
}

Result<std::unique_ptr<HostedFrontEnd>> HostedFrontEnd::Make(const env::Env& env,
                                                             member::HostView& host,
                                                             HostedFrontEndOptions options) {
  auto made = std::make_unique<HostedFrontEndImpl>(env, host, std::move(options));
  if (Status s = made->Start(); !s.ok()) return s;
  return std::unique_ptr<HostedFrontEnd>(std::move(made));
}

}  // namespace cairn::zookeeper
