#include "src/operations/backups/wiring/backup_service.h"

#include <algorithm>
#include <deque>
#include <utility>
#include <vector>

#include "src/base/audit.h"
#include "src/base/log.h"
#include "src/net/transport/endpoint.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/backups/calls.h"
#include "src/operations/backups/wiring/backup_readings.h"
#include "src/services/frontend/call_table.h"
#include "src/services/frontend/etcd/errors.h"

namespace cairn::backup {
namespace {

using cairnpb::BackupPiece;
using cairnpb::BackupReadRequest;

constexpr transport::Method<BackupReadRequest, BackupPiece> kReadPiece{144, 145,
                                                                       transport::Channel::kBulk};

class ClusterBackups final : public BackupService {
 public:
  ClusterBackups(member::Host& host, frontend::CallTable& calls, const Options& options)
      : executor_(host.executor()),
        host_(host),
        self_(host.self()),
        saved_(options.saved),
        others_(executor_, host.sender(), kReadPiece,
                std::bind_front(&ClusterBackups::Serve, this)) {
    for (member::HostView* const view : host.views()) {
      const auto send_mark = [this, view](NodeId to, const BackupReadRequest& mark) {
        env::Dispatch(view->executor(), executor_, [this, to, mark] {
          to == self_ ? Serve(mark, nullptr) : others_.Tell(to, mark);
        });
      };
      readings_.emplace_back(*view, host.options().kinds, options.request_timeout, send_mark);
    }
    calls.Add(frontend::kPlanBackupCall, this, &ClusterBackups::Plan);
    calls.Add(frontend::kReadBackupCall, this, &ClusterBackups::Read);
    calls.Add(frontend::kBackupDoneCall, this, &ClusterBackups::Done);
    host.SetFrameHandler(kReadPiece.request_kind, kReadPiece.answer_kind,
                         [this](NodeId from, uint8_t kind, const SharedBytes& payload) {
                           others_.OnFrame(from, kind, payload.view());
                         });
  }
  ~ClusterBackups() override {
    host_.SetFrameHandler(kReadPiece.request_kind, kReadPiece.answer_kind, nullptr);
  }

 private:
  using Others = transport::Endpoint<BackupReadRequest, BackupPiece>;
  using Reply = Others::Reply;

  void Plan(const frontend::Incoming<frontend::kPlanBackupCall>& call) {
    host_.UseClock();
    host_.admin().Refresh(call.deadline, lifetime_.Guard([this, call](const Status& fresh) {
      fresh.ok() ? call.Answer(MakePlan()) : call.Fail(etcd::ToEtcdError(fresh));
    }));
  }

  cairnpb::BackupDone Done(const frontend::OpenCall& call) {
    if (call.internal)
      audit::Write(audit::Kind::kChange, {.service = "process", .call = "Backup/Done"});
    saved_();
    return {};
  }

  cairnpb::BackupPlan MakePlan() {
    cairnpb::BackupPlan plan;
    cairnpb::BackupHead& head = *plan.mutable_head();
    head.set_format_version(host_.group().versions().agreed().value);
    head.set_unix_seconds(host_.UseClock().NowMs() / 1000);  // prunes go by it
    head.set_identity(host_.identity());
    head.set_upgraded(host_.identity() % 2 == 1);  // see kUpgradedBit in lineage_keeper.cc
    plan.set_cluster(host_.group().cluster().id().value);
    plan.set_applied_index(host_.group().store().applied().index.value);
    head.set_last_group(host_.stores().last_group().value);
    placement::StoreRecord first = member::FirstRecord();
    first.copies = placement::kEverywhere;
    for (const membership::Member& member : host_.group().cluster().Members()) {
      if (member.is_witness) head.set_witness(member.name);
      if (!member.is_witness) first.holders.push_back(member.id);
    }
    first.wanted.members = first.holders;
    Describe(first, plan.add_sources());
    // File systems name bytes that `files` must know, so it is saved after them.
    const placement::StoreRecord* files = host_.stores().Find(objects::kStoreName);
    for (const auto& [group, store] : host_.stores().all()) {
      if (&store != files && !store.is_shard()) Describe(store, plan.add_sources());
    }
    if (files != nullptr) Describe(*files, plan.add_sources());
    return plan;
  }

  void Describe(const placement::StoreRecord& record, cairnpb::BackupPlan::Source* to) {
    cairnpb::BackupStore& store = *to->mutable_store();
    store.set_group(record.group.value);
    store.set_name(record.name);
    store.set_kind(record.kind);
    store.set_quota_bytes(record.quota_bytes);
    store.set_copies(record.copies);
    store.set_port(record.port);
    for (const NodeId id : record.wanted.members) store.add_members(NameOf(id));
    std::vector<NodeId> holders = record.holders;
    std::stable_partition(holders.begin(), holders.end(),
                          [this](NodeId id) { return id == self_; });
    for (const NodeId id : holders) {
      cairnpb::BackupPlan::Holder& holder = *to->add_holders();
      holder.set_id(id.value);
      holder.set_name(NameOf(id));
    }
  }

  std::string NameOf(NodeId id) {
    const std::optional<membership::Member> member = host_.group().cluster().Find(id);
    return member && !member->name.empty() ? member->name : log::Hex(id.value);
  }

  void Read(const frontend::Incoming<frontend::kReadBackupCall>& call) {
    const NodeId holder(call.request.holder());
    if (holder == self_)
      return ReadOwn(call.request, [call](const BackupPiece& piece) { call.Answer(piece); });
    // The client should hear from this member before its own time is up.
    const env::Time until = executor_.Now() + (call.deadline - executor_.Now()) * 3 / 4;
    others_.Call(holder, call.request, until, [call](const Result<BackupPiece>& piece) {
      if (piece.ok()) return call.Answer(*piece);
      call.Answer(BackupPieceOf(BackupPiece::UNREACHABLE,
                                "it does not answer; it may be down, or run an older release"));
    });
  }

  // A request from a member. A mark gets no reply.
  void Serve(const BackupReadRequest& request, const Reply& reply) {
    if (request.mark().empty()) return ReadOwn(request, reply);
    const env::Lane lane = host_.LaneOf(GroupId(request.group()));
    env::Dispatch(executor_, host_.On(lane).executor(),
                  [&readings = readings_[lane], request] { readings.OnMark(request); });
  }

  void ReadOwn(const BackupReadRequest& request, const Reply& reply) {
    const env::Lane lane = host_.LaneOf(GroupId(request.group()));
    const auto read = [&readings = readings_[lane], request](env::Reply<BackupPiece> back) {
      readings.Read(request, std::move(back));
    };
    env::Ask<BackupPiece>(executor_, host_.On(lane).executor(), read, reply);
  }

  env::Executor& executor_;
  member::Host& host_;
  const NodeId self_;
  const std::function<void()> saved_;
  std::deque<BackupReadings> readings_;  // by env::Lane
  Others others_;
  Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<BackupService> BackupService::Make(member::Host& host, frontend::CallTable& calls,
                                                   const Options& options) {
  return std::make_unique<ClusterBackups>(host, calls, options);
}

}  // namespace cairn::backup
