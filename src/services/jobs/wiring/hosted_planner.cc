#include "src/services/jobs/wiring/hosted_planner.h"

#include <functional>
#include <string>
#include <utility>

#include "src/cluster/member/host_view.h"
#include "src/cluster/member/member_options.h"
#include "src/objects/ledger/expiry.h"
#include "src/objects/ledger/tokens.h"
#include "src/objects/node/store_kind.h"
#include "src/services/jobs/planner/planner.h"
#include "src/services/jobs/planner/worker_rights.h"
#include "src/services/jobs/records/calls.h"
#include "src/services/jobs/records/machine.h"

namespace cairn::jobs {
namespace {

constexpr env::Duration kPlannerTimeout = env::seconds(5);  // for a command

}  // namespace

void AddToStoreKind(member::HostOptions& options) {
  member::StoreKind& kind = options.kinds.at(std::string(objects::kStoreName));
  kind.make =
      [make_files = std::move(kind.make)](
          const member::MachineParts& parts) -> Result<std::unique_ptr<apply::KindApplier>> {
    Result<std::unique_ptr<apply::KindApplier>> files = make_files(parts);
    if (!files.ok()) return files;
    return std::unique_ptr<apply::KindApplier>(
        Machine::Make(*std::move(files), parts.lessor, parts.alarms));
  };
}

// It has a planner for each term in which this member leads.
class HostedPlanner::Copy {
 public:
  Copy(member::HostView& host, member::StoreCopy& group, const PlannerOptions& options)
      : host_(host), group_(group), options_(options) {
    machine().SetObserver([this](const RecordChange& change) {
      if (planner_) planner_->OnChange(change);
    });
    for (const command::QueryKind kind : {kBeatQuery, kInquiryQuery}) {
      group_.SetQueryHandler(kind, [this](Term, std::string_view query, QueryAnswer answer) {
        Follow();
        if (planner_) planner_->OnQuery(query, std::move(answer));
      });
    }
    group_.SetQueryHandler(objects::kWorkerQuery,
                           [this](Term, std::string_view query, QueryAnswer answer) {
                             Follow();
                             if (planner_) rights_.OnQuery(*planner_, query, std::move(answer));
                           });
    group_.replica_observers().Add(this, [this] { Follow(); });
    Follow();
  }
  Copy(const Copy&) = delete;
  Copy& operator=(const Copy&) = delete;
  ~Copy() {
    group_.replica_observers().Remove(this);
    for (const command::QueryKind kind : {kBeatQuery, kInquiryQuery, objects::kWorkerQuery}) {
      group_.SetQueryHandler(kind, nullptr);
    }
    machine().SetObserver(nullptr);
  }

  const Planner* planner() const { return planner_ ? &*planner_ : nullptr; }
  Term term() const { return term_; }

 private:
  Machine& machine() { return static_cast<Machine&>(group_.kind_applier()); }

  void Follow() {
    replica::Replica& replica = group_.replica();
    const bool leads = replica.leader() == host_.self() && replica.stopped().ok() &&
                       !group_.alarms().IsRaised(alarm::Type::kFenced);
    if (!leads || replica.term() != term_) planner_.reset();
    if (!leads || planner_) return;
    term_ = replica.term();
    env::Executor& executor = group_.env().executor;
    const auto propose = [&replica, &executor](const std::string& command, QueryAnswer done) {
      replica.Propose(command, executor.Now() + kPlannerTimeout, std::move(done));
    };
    const auto may_delete = [this] {
      return objects::MayDeleteByAge(group_.store(), host_.cluster().id);
    };
    planner_.emplace(Planner::Parts{executor, group_.store(), propose, host_.UseClock(),
                                    &group_.directory(), may_delete, term_.value},
                     options_);
  }

  member::HostView& host_;
  member::StoreCopy& group_;
  const PlannerOptions options_;
  Term term_;
  WorkerRights rights_;
  std::optional<Planner> planner_;
};

HostedPlanner::HostedPlanner(member::HostView& host, const PlannerOptions& options) {
  member::ServiceStore::Options store;
  store.name = objects::kStoreName;
  store.opened = [this, &host, options](member::StoreCopy& group) {
    copy_ = std::make_unique<Copy>(host, group, options);
  };
  store.closing = [this] { copy_.reset(); };
  store_.emplace(host, std::move(store));
}

HostedPlanner::~HostedPlanner() = default;

const Planner* HostedPlanner::planner() const { return copy_ ? copy_->planner() : nullptr; }

Term HostedPlanner::term() const { return copy_ ? copy_->term() : Term(); }

}  // namespace cairn::jobs
