// ServiceStore: the one store of a service, such as `zookeeper`, as a member sees it. Its kind has its
// name. This follows the member's copy, and can have the store made on all members.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "src/cluster/member/store_handle.h"
#include "src/cluster/member/store_kind.h"
#include "src/env/executor.h"
#include "src/env/log_limit.h"
#include "src/env/timer.h"

namespace cairn::member {

// The StoreKind::adjust for a store whose clients never read its past.
void KeepShortHistory(GroupOptions& group);

class ServiceStore final : private GroupObserver {
 public:
  struct Options {
    std::string name;
    // For warnings, such as "ZooKeeper's clients". Empty: this member has none, so it neither makes
    // the store nor misses it.
    std::string clients = {};
    int64_t quota_bytes = 0;  // as in placement::StoreRecord
    // See GroupObserver.
    std::function<void(StoreCopy&)> opened = [](StoreCopy&) {};
    std::function<void()> closing = [] {};
    // The copy begins to serve, or ends. They alternate between the two above.
    std::function<void(StoreCopy&)> attach = [](StoreCopy&) {};
    std::function<void()> detach = [] {};
  };

  // `host` is the view of the store's loop (HostView::OfKind), where the callbacks run. It must outlive
  // this object, but no further turn. Its destruction calls nobody.
  ServiceStore(HostView& host, Options options);
  ServiceStore(const ServiceStore&) = delete;
  ServiceStore& operator=(const ServiceStore&) = delete;
  ~ServiceStore();

  // For the copy that is open now, if there is one.
  StoreHandle handle() const {
    return {host_, group_ != nullptr ? std::optional(group_->id()) : std::nullopt};
  }

 private:
  void OnOpened(StoreCopy& group) override;
  void OnClosing(StoreCopy& group) override;
  void OnStoresChanged() override { follow_.Request(); }
  // Acts on the present state of the store and of this member's copy.
  void Follow();
  void Demand();
  void Create();
  void OnCreated(const Status& made);
  void WarnIfNoCopyComes();

  env::Executor& executor_;
  HostView& host_;
  const Options options_;
  StoreCopy* group_ = nullptr;  // null while the store is not open here
  bool attached_ = false, creating_ = false;
  env::TurnTask follow_{executor_, [this] { Follow(); }};
  env::Timer create_timer_{executor_}, copy_timer_{executor_};
  env::LogLimit warnings_;
};

}  // namespace cairn::member
