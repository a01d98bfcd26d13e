#include "src/services/s3/wiring/operator_calls.h"

#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/cluster/member/host.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/reads.h"
#include "src/objects/client/inspections.h"
#include "src/objects/manager/figures.h"
#include "src/objects/node/store_kind.h"
#include "src/objects/remote/token.h"
#include "src/services/s3/wiring/calls.h"
#include "src/services/s3/wiring/report.h"

namespace cairn::s3 {
namespace {

Status MalformedCall() { return Invalid("the request is malformed"); }

Result<std::string> OnlyReplyOf(const Result<std::string>& applied) {
  if (!applied.ok()) return applied;
  catalogpb::BatchReply batch;
  CHECK(batch.ParseFromString(*applied) && batch.replies_size() == 1, "one reply for one write");
  return batch.replies(0).SerializeAsString();
}

}  // namespace

OperatorCalls::OperatorCalls(env::Executor& executor, member::Host& host, objects::Node& node)
    : executor_(executor), host_(host), node_(node), cluster_(host.group().cluster().id()) {}

std::vector<frontend::RootCall> OperatorCalls::All() {
  const auto call = [this](const char* path, Handler handler) {
    return frontend::RootCall{path, [this, handler](std::string_view request, env::Time deadline,
                                                    frontend::RootCall::Answer answer) {
                                Begin(handler, {std::string(request), deadline, std::move(answer)});
                              }};
  };
  return {call(calls::kRead, &OperatorCalls::Read),
          call(calls::kWrite, &OperatorCalls::Write),
          call(calls::kFigures, &OperatorCalls::Figures),
          call(calls::kResume, &OperatorCalls::Resume),
          call(calls::kRemoveDisk, &OperatorCalls::RemoveDisk),
          call(calls::kDisarm, &OperatorCalls::Disarm),
          call(calls::kToken, &OperatorCalls::MakeToken),
          call(calls::kPorts, &OperatorCalls::Ports)};
}

// A node that starts under an alarm cannot record its disks, so it does not get ready.
member::GroupMember* OperatorCalls::FilesFor(Handler handler) {
  if (handler != &OperatorCalls::Disarm) return node_.store();
  const placement::StoreRecord* record = host_.stores().Find(objects::kStoreName);
  return record != nullptr ? host_.Find(record->group) : nullptr;
}

void OperatorCalls::Begin(Handler handler, const Call& call) {
  const auto refuse = [this](const Call& refused) {
    refused.answer(
        Status(StatusCode::kUnavailable,
               host_.stores().Find(objects::kStoreName) == nullptr
                   ? "the cluster has no store `files`; upgrade all members, and start "
                     "one with --listen-s3-urls"
                   : "its copy of the store `files` does not serve; see `cairn status`"));
  };
  if (FilesFor(handler) == nullptr) return refuse(call);
  const auto on_fresh = [this, handler, call, refuse](const Status& fresh) {
    if (!fresh.ok() || FilesFor(handler) == nullptr) return refuse(call);
    (this->*handler)(*FilesFor(handler), call);
  };
  FilesFor(handler)->replica().ReadIndex(call.deadline, lifetime_.Guard(on_fresh));
}

void OperatorCalls::Read(member::GroupMember& files, const Call& call) {
  catalogpb::Read read;
  if (!read.ParseFromString(call.request) || !(read.list_access_keys() || read.list_buckets()))
    return call.answer(MalformedCall());
  read.mutable_caller()->set_is_operator(true);
  const Result<catalogpb::ReadReply> reply = objects::ReadAtOnce(files.store(), read);
  if (!reply.ok()) return call.answer(reply.status());
  call.answer(reply->SerializeAsString());
}

void OperatorCalls::Write(member::GroupMember& files, const Call& call) {
  using catalogpb::Write;
  catalogpb::Batch batch;
  batch.set_time(executor_.UnixNanos() / 1'000'000);
  Write& write = *batch.add_writes();
  if (!write.ParseFromString(call.request) ||
      (write.op_case() != Write::kAddAccessKey && write.op_case() != Write::kRemoveAccessKey &&
       write.op_case() != Write::kSetQuota)) {
    return call.answer(MalformedCall());
  }
  write.mutable_caller()->set_is_operator(true);
  files.replica().Propose(objects::EncodeBatch(batch), call.deadline,
                          lifetime_.Guard([answer = call.answer](const Result<std::string>& reply) {
                            answer(OnlyReplyOf(reply));
                          }));
}

void OperatorCalls::Figures(member::GroupMember& files, const Call& call) {
  call.answer(ReportOf(files.store(), cluster_).SerializeAsString());
}

void OperatorCalls::Resume(member::GroupMember& files, const Call& call) {
  ProposeToLedger(files, objects::ResumeCommand(cluster_), call);
}

void OperatorCalls::RemoveDisk(member::GroupMember& files, const Call& call) {
  using objects::pb::DiskRecord;
  cairnpb::Objects::Disk named;
  if (!named.ParseFromString(call.request)) return call.answer(MalformedCall());
  const objects::Figures figures = objects::ReadFigures(files.store(), cluster_);
  objects::pb::LedgerCommand command;
  for (const objects::pb::NodeRecord& node : figures.nodes) {
    for (DiskRecord disk : node.disks()) {
      if (node.name() != named.member() || disk.path() != named.path()) continue;
      if (disk.state() != DiskRecord::LOST) continue;
      disk.set_state(DiskRecord::REMOVED);
      *command.mutable_update_disks()->add_disks() = std::move(disk);
    }
  }
  if (!command.has_update_disks()) {
    return call.answer(Status(StatusCode::kNotFound, Quoted(named.member()) + " has no lost disk " +
                                                         Quoted(named.path()) +
                                                         "; see `cairn disk ls`"));
  }
  if (figures.counting || figures.extents_without_good_copy > 0) {
    return call.answer(Status(StatusCode::kFailedPrecondition,
                              "it may have the last copy of some bytes; see `cairn status`"));
  }
  ProposeToLedger(files, objects::EncodeCommand(command), call);
}

void OperatorCalls::Disarm(member::GroupMember& files, const Call& call) {
  const std::vector<alarm::Alarm> alarms = files.alarms().Get(alarm::Type::kNone);
  if (alarms.empty()) return call.answer(std::string());
  files.replica().Propose(alarm::DisarmCommand(alarms.front()), call.deadline,
                          lifetime_.Guard([this, call](const Result<std::string>& applied) {
                            if (!applied.ok()) return call.answer(applied);
                            Begin(&OperatorCalls::Disarm, call);
                          }));
}

void OperatorCalls::MakeToken(member::GroupMember& files, const Call& call) {
  if (Status s = objects::CheckNodeName(call.request); !s.ok()) return call.answer(s);
  const objects::pb::LedgerState state = objects::ReadLedgerState(files.store());
  objects::Token token{call.request, {cluster_, state.store_id(), state.secret()}, {}};
  for (const objects::pb::NodeRecord& node : objects::ReadNodes(files.store()))
    token.members.push_back({node.address()});
  if (token.members.empty()) {
    return call.answer(
        Status(StatusCode::kUnavailable, "no member has a disk for objects; see `cairn disk ls`"));
  }
  call.answer(objects::FormatToken(token));
}

void OperatorCalls::Ports(member::GroupMember& files, const Call& call) {
  call.answer(objects::AnswerInspection(files.store(),
                                        objects::EncodeInspection(objects::Inspection::kPorts)));
}

void OperatorCalls::ProposeToLedger(member::GroupMember& files, const std::string& command,
                                    const Call& call) {
  const auto done = [answer = call.answer, before = ReportOf(files.store(), cluster_)](
                        const Result<std::string>& applied) {
    answer(applied.ok() ? Result<std::string>(before.SerializeAsString()) : applied);
  };
  files.replica().Propose(command, call.deadline, lifetime_.Guard(done));
}

}  // namespace cairn::s3
