#include "src/cluster/member/service_store.h"

#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/member/member_options.h"

namespace cairn::member {
namespace {

constexpr env::Duration kCreateRetry = env::milliseconds(100);
constexpr env::Duration kCreateTimeout = env::seconds(5);

const placement::StoreRecord* FindOfItsKind(const HostView& host, const std::string& name) {
  const placement::StoreRecord* store = host.stores().Find(name);
  return store != nullptr && store->kind == name ? store : nullptr;
}

}  // namespace

void KeepShortHistory(GroupOptions& group) {
  // Only long lists, and a member that catches up by an increment, need some.
  group.auto_compaction = {.period = env::seconds(60)};
  // The memory is of more use for values, because each write reads its records.
  size_t& entries = group.replica.raft.max_cache_bytes;
  entries = std::min<size_t>(entries, 16 << 20);
}

ServiceStore::ServiceStore(HostView& host, Options options)
    : executor_(host.executor()), host_(host), options_(std::move(options)) {
  CHECK(&host == &host.OfKind(options_.name), "the store is on another loop");
  warnings_.Allow(executor_.Now());  // a new cluster needs a moment, which is worth no warning
  host_.AddObserver(this);
  follow_.Request();
}

ServiceStore::~ServiceStore() { host_.RemoveObserver(this); }

void ServiceStore::OnOpened(StoreCopy& group) {
  if (group.name() != options_.name || group.kind() != options_.name) return;
  // A store that was removed may close after its successor has opened.
  if (group_ != nullptr) OnClosing(*group_);
  group_ = &group;
  options_.opened(group);
  follow_.Request();
}

void ServiceStore::OnClosing(StoreCopy& group) {
  if (&group != group_) return;
  if (std::exchange(attached_, false)) options_.detach();
  options_.closing();
  group_ = nullptr;
}

void ServiceStore::Follow() {
  if (!options_.clients.empty()) Demand();
  const bool serves = group_ != nullptr && group_->serves();
  if (std::exchange(attached_, serves) == serves) return;
  serves ? options_.attach(*group_) : options_.detach();
}

void ServiceStore::Demand() {
  const placement::StoreRecord* store = FindOfItsKind(host_, options_.name);
  if (store == nullptr) return Create();
  if (group_ != nullptr) return;
  host_.Prioritize(store->group);
  WarnIfNoCopyComes();
}

void ServiceStore::WarnIfNoCopyComes() {
  if (copy_timer_.waiting()) return;
  copy_timer_.After(kCreateTimeout, [this] {
    if (group_ != nullptr) return;
    log::Warn(options_.clients +
              " are refused, because this member has no replica of their store yet; a learner gets "
              "one after `cairn member promote`");
  });
}

void ServiceStore::Create() {
  if (std::exchange(creating_, true)) return;
  host_.admin().Create(
      {.name = options_.name,
       .kind = options_.name,
       .where = {.copies = placement::kEverywhere},
       .quota_bytes = options_.quota_bytes},
      executor_.Now() + kCreateTimeout,
      [this](const Result<placement::StoreRecord>& made) { OnCreated(made.status()); });
}

void ServiceStore::OnCreated(const Status& made) {
  const bool exists = FindOfItsKind(host_, options_.name) != nullptr;
  if (!made.ok() && !exists && warnings_.Allow(executor_.Now())) {
    log::Warn(options_.clients + " are refused, because their store cannot be made yet",
              {{"error", made}});
  }
  create_timer_.After(kCreateRetry, [this] {
    creating_ = false;
    Follow();
  });
}

}  // namespace cairn::member
