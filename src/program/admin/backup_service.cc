#include "src/program/admin/backup_service.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/base/wire.h"
#include "src/objects/node/store_kind.h"
#include "src/program/admin/backup_readings.h"
#include "src/services/etcd/api/calls/message.h"

namespace cairn::admin {
namespace {

// Notices (docs/reference/formats/wire.md#peers). Each is a number that pairs them, and then the
// call's message.
constexpr uint8_t kBackupReadFrame = 144, kBackupPieceFrame = 145;

class ClusterBackups final : public BackupService {
 public:
  ClusterBackups(env::Executor& executor, member::Host& host, etcd::EtcdFrontEnd& etcd,
                 const Options& options)
      : executor_(executor),
        host_(host),
        self_(options.self),
        saved_(options.saved),
        readings_(executor, host, options.kinds, options.request_timeout,
                  std::bind_front(&ClusterBackups::SendMark, this)),
        last_tag_(executor.random().Next()) {
    etcd.ExtendFirst([this](etcd::StoreApi& api) {
      for (const frontend::RootCall& call : Calls()) Handle(api, call);
    });
    host.SetFrameHandler(kBackupReadFrame, kBackupPieceFrame,
                         [this](NodeId from, uint8_t kind, const SharedBytes& payload) {
                           OnFrame(from, kind, payload.view());
                         });
  }
  ~ClusterBackups() override {
    host_.SetFrameHandler(kBackupReadFrame, kBackupPieceFrame, nullptr);
    for (const auto& [tag, passed] : passed_on_) executor_.Cancel(passed.timer);
  }

  std::vector<frontend::RootCall> Calls() override {
    return {{"/cairnpb.Backup/Plan", std::bind_front(&ClusterBackups::Plan, this)},
            {"/cairnpb.Backup/Read", std::bind_front(&ClusterBackups::Read, this)},
            {"/cairnpb.Backup/Done", std::bind_front(&ClusterBackups::Done, this)}};
  }

 private:
  using Reply = frontend::RootCall::Answer;
  struct PassedOn {
    Reply reply;
    env::TimerId timer;
  };

  // Learners serve these too. Each call is judged by the newest users, because a member with old
  // ones could hand out the newest data of the others.
  static void Handle(etcd::StoreApi& api, const frontend::RootCall& method) {
    auto handle = [handler = method.handler](std::string_view request, env::Time deadline,
                                             http::UnaryCall call) {
      handler(request, deadline, [call](Result<std::string> answer) mutable {
        answer.ok() ? call.Reply(*std::move(answer)) : call.Fail(answer.status());
      });
    };
    api.services().HandleForRoot(method.path, /*reads=*/false, std::move(handle),
                                 etcd::Methods::Needs::kWorking);
  }

  void Plan(std::string_view, env::Time deadline, const Reply& reply) {
    host_.group().UseClock();
    host_.admin().Refresh(deadline, lifetime_.Guard([this, reply](const Status& fresh) {
      if (!fresh.ok()) return reply(etcd::ToEtcdError(fresh));
      reply(MakePlan().SerializeAsString());
    }));
  }

  void Done(std::string_view, env::Time, const Reply& reply) {
    saved_();
    reply(std::string());
  }

  cairnpb::BackupPlan MakePlan() {
    cairnpb::BackupPlan plan;
    cairnpb::BackupHead& head = *plan.mutable_head();
    head.set_format_version(host_.group().versions().agreed().value);
    head.set_unix_seconds(host_.group().UseClock().NowMs() / 1000);  // prunes go by it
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

  void Read(std::string_view message, env::Time deadline, const Reply& reply) {
    cairnpb::BackupReadRequest request;
    if (!etcd::Parse(message, &request)) return reply(etcd::MalformedRequest());
    if (NodeId(request.holder()) == self_) {
      return readings_.Read(request, [reply](const cairnpb::BackupPiece& piece) {
        reply(piece.SerializeAsString());
      });
    }
    const uint64_t tag = ++last_tag_;
    const bool sent = Send(NodeId(request.holder()), kBackupReadFrame, tag, request);
    // The client should hear from this member before its own time is up.
    const env::Time now = executor_.Now();
    const env::Time until = sent ? now + (deadline - now) * 3 / 4 : now;
    passed_on_[tag] = {reply, executor_.Schedule(until, [this, tag] { GiveUp(tag); })};
  }

  void SendMark(NodeId to, const cairnpb::BackupReadRequest& request) {
    if (to == self_) return readings_.OnMark(request);
    Send(to, kBackupReadFrame, /*tag=*/0, request);
  }

  void GiveUp(uint64_t tag) {
    Answer(tag, BackupPieceOf(cairnpb::BackupPiece::UNREACHABLE,
                              "it does not answer; it may be down, or run an older release")
                    .SerializeAsString());
  }

  void Answer(uint64_t tag, std::string_view piece) {
    auto passed = passed_on_.extract(tag);
    if (passed.empty()) return;
    executor_.Cancel(passed.mapped().timer);
    passed.mapped().reply(std::string(piece));
  }

  bool Send(NodeId to, uint8_t kind, uint64_t tag, const google::protobuf::Message& message) {
    transport::Frame frame{kind, {}, {}};
    WireWriter(&frame.head).U64(tag);
    message.AppendToString(&frame.head);
    return host_.sender().Send(to, transport::Channel::kBulk, std::move(frame));
  }

  void OnFrame(NodeId from, uint8_t kind, std::string_view payload) {
    WireReader reader(payload);
    const uint64_t tag = reader.U64();
    if (!reader.ok()) return;
    if (kind == kBackupPieceFrame) return Answer(tag, reader.rest());
    cairnpb::BackupReadRequest request;
    if (!etcd::Parse(reader.rest(), &request)) return;
    if (!request.mark().empty()) return readings_.OnMark(request);
    readings_.Read(request, [this, from, tag](const cairnpb::BackupPiece& piece) {
      Send(from, kBackupPieceFrame, tag, piece);
    });
  }

  env::Executor& executor_;
  member::Host& host_;
  const NodeId self_;
  const std::function<void()> saved_;
  BackupReadings readings_;
  uint64_t last_tag_;  // begins at random, because answers from before a restart may still arrive
  std::map<uint64_t, PassedOn> passed_on_;
  Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<BackupService> BackupService::Make(env::Executor& executor, member::Host& host,
                                                   etcd::EtcdFrontEnd& etcd,
                                                   const Options& options) {
  return std::make_unique<ClusterBackups>(executor, host, etcd, options);
}

}  // namespace cairn::admin
