#include "src/services/s3/wiring/operator_calls.h"

#include <algorithm>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/cluster/apply/site.h"
#include "src/cluster/member/host_view.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/events.h"
#include "src/objects/catalog/reads.h"
#include "src/objects/check/checks.h"
#include "src/objects/ledger/stripes.h"
#include "src/objects/manager/figures.h"
#include "src/objects/node/store_kind.h"
#include "src/objects/remote/ownership.h"
#include "src/objects/remote/token.h"
#include "src/services/s3/wiring/calls.h"
#include "src/services/s3/wiring/disk_orders.h"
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

// The reads and writes that `cairn apply` needs, and the policy of a restored bucket.
constexpr version::Version kOperatorSettings = version::kSixth;

bool ChangesSettings(const catalogpb::Write& write) {
  return write.has_create_bucket() || write.has_set_versioning() || write.has_set_lock_rule() ||
         write.has_set_setting() || write.has_set_policy() || write.has_set_access_block() ||
         (write.has_add_access_key() && write.replaces_key());
}

bool AsksForSettings(const catalogpb::Read& read) {
  return read.has_get_bucket() || read.has_get_policy() || read.has_get_setting() ||
         read.has_get_access_key();
}

// For an access key, the outcome only tells whether the caller's id and serial are right.
Result<std::string> ReadSettingsOf(member::GroupMember& files, catalogpb::Read read) {
  if (Status s = files.versions().Check(kOperatorSettings); !s.ok()) return s;
  read.mutable_caller()->set_is_operator(!read.has_get_access_key());
  catalogpb::ReadReply reply;
  const auto begun =
      objects::BeginRead(files.store(), read, /*waits=*/true, &reply, &files.directory());
  if (!begun.ok()) return begun.status();
  reply.clear_access_keys();
  return reply.SerializeAsString();
}

}  // namespace

OperatorCalls::OperatorCalls(env::Executor& executor, member::HostView& host, objects::Node& node)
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
          call(calls::kRelease, &OperatorCalls::Release),
          call(calls::kCoding, &OperatorCalls::SetCoding),
          call(calls::kDrain, &OperatorCalls::Drain),
          call(calls::kRemoveDisks, &OperatorCalls::RemoveDisks),
          call(calls::kCheck, &OperatorCalls::Check),
          call(calls::kDisarm, &OperatorCalls::Disarm),
          call(calls::kTokens, &OperatorCalls::ListTokens),
          call(calls::kChangeTokens, &OperatorCalls::ChangeTokens),
          call(calls::kToken, &OperatorCalls::MakeToken)};
}

// A node that starts under an alarm cannot record its disks, so it does not get ready. Neither does
// one whose disk is taken for a clone. The calls that end these states must work all the same.
member::GroupMember* OperatorCalls::FilesFor(Handler handler) {
  const bool forgets_twin = handler == &OperatorCalls::Drain && !node_.unusable_disks().empty();
  if (handler != &OperatorCalls::Disarm && !forgets_twin) return node_.store();
  const placement::StoreRecord* record = host_.stores().Find(objects::kStoreName);
  return record != nullptr ? host_.Find(record->group) : nullptr;
}

Status OperatorCalls::NotServing() const {
  return {StatusCode::kUnavailable,
          host_.stores().Find(objects::kStoreName) == nullptr
              ? "the cluster has no store `files`; upgrade all members, and start "
                "one with --listen-s3-urls"
              : "its replica of the store `files` does not serve; see `cairn status`"};
}

void OperatorCalls::Begin(Handler handler, const Call& call) {
  const auto refuse = [this](const Call& refused) { refused.answer(NotServing()); };
  if (FilesFor(handler) == nullptr) return refuse(call);
  // A long check must outlast an election, and catches up by itself.
  if (handler == &OperatorCalls::Check) return Check(*FilesFor(handler), call);
  const auto on_fresh = [this, handler, call, refuse](const Status& fresh) {
    if (!fresh.ok() || FilesFor(handler) == nullptr) return refuse(call);
    (this->*handler)(*FilesFor(handler), call);
  };
  FilesFor(handler)->replica().ReadIndex(call.deadline, lifetime_.Guard(on_fresh));
}

void OperatorCalls::Read(member::GroupMember& files, const Call& call) {
  catalogpb::Read read;
  if (!read.ParseFromString(call.request)) return call.answer(MalformedCall());
  if (AsksForSettings(read)) return call.answer(ReadSettingsOf(files, std::move(read)));
  if (!read.list_access_keys() && !read.list_buckets() && !read.events().webhooks())
    return call.answer(MalformedCall());
  read.mutable_caller()->set_is_operator(true);
  Result<catalogpb::ReadReply> reply = objects::ReadAtOnce(files.store(), read);
  if (!reply.ok()) return call.answer(reply.status());
  const auth::Directory* users = files.directory().cluster();
  for (catalogpb::AccessKey& key : *reply->mutable_access_keys()) {
    const auth::User* user = users != nullptr ? users->FindUser(key.user()) : nullptr;
    if (user == nullptr || user->id != key.user_id()) key.clear_user_id();
    key.clear_serial();  // it may follow from the secret
  }
  call.answer(reply->SerializeAsString());
}

void OperatorCalls::Write(member::GroupMember& files, const Call& call) {
  using catalogpb::Write;
  catalogpb::Batch batch;
  batch.set_time(executor_.UnixNanos() / 1'000'000);
  Write& write = *batch.add_writes();
  const bool parsed = write.ParseFromString(call.request);
  if (write.has_fifth_key()) write.set_allocated_add_access_key(write.release_fifth_key());
  if (!parsed ||
      (write.op_case() != Write::kAddAccessKey && write.op_case() != Write::kRemoveAccessKey &&
       write.op_case() != Write::kSetQuota && !ChangesSettings(write) && !write.has_events())) {
    return call.answer(MalformedCall());
  }
  if (ChangesSettings(write)) {
    if (Status s = files.versions().Check(kOperatorSettings); !s.ok()) return call.answer(s);
    batch.set_strict_rights(true);
  }
  if (write.has_events()) {
    if (Status s = files.versions().Check(objects::kBucketEvents); !s.ok()) return call.answer(s);
    batch.set_strict_rights(true);
  }
  if (objects::NeedsFifthFormat(write)) {
    if (Status s = files.versions().Check(version::kFifth); !s.ok()) return call.answer(s);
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
  ProposeToLedger(files, objects::ResumeCommand(cluster_), ReportOf(files.store(), cluster_), call);
}

void OperatorCalls::Release(member::GroupMember& files, const Call& call) {
  const objects::pb::LedgerState state = objects::ReadLedgerState(files.store());
  if (state.holds().empty()) return call.answer(std::string());
  objects::pb::LedgerCommand command;
  command.mutable_hold()->set_id(state.holds(0).id());
  ProposeAndRepeat(files, objects::EncodeCommand(command), &OperatorCalls::Release, call);
}

void OperatorCalls::SetCoding(member::GroupMember& files, const Call& call) {
  constexpr uint64_t kLongestWaitMs = uint64_t{366} * 24 * 3'600'000;
  objects::pb::LedgerCommand command;
  objects::pb::Coding& coding = *command.mutable_coding();
  if (!coding.ParseFromString(call.request)) return call.answer(MalformedCall());
  if (coding.after_ms() > kLongestWaitMs)
    return call.answer(Invalid("--after must be at most a year"));
  // A new cluster agrees on its version within a moment.
  if (!files.versions().Allows(version::kFifth)) {
    return call.answer(Status(StatusCode::kUnavailable,
                              "erasure coding needs format version 5; upgrade all members"));
  }
  const objects::Scheme scheme = objects::Scheme::Of(coding.scheme());
  if (scheme.coded() &&
      objects::ChooseScheme(coding, objects::ReadNodes(files.store())) != scheme) {
    return call.answer(Status(
        StatusCode::kFailedPrecondition,
        scheme.name() + " needs " + std::to_string(scheme.width()) +
            " machines, of which at most " + std::to_string(scheme.parity) +
            " count in each zone, or as many disks on the only machine; see `cairn disk ls`"));
  }
  ProposeToLedger(files, objects::EncodeCommand(command), {}, call);
}

void OperatorCalls::Drain(member::GroupMember& files, const Call& call) {
  Order(files, call, /*removes=*/false);
}

void OperatorCalls::RemoveDisks(member::GroupMember& files, const Call& call) {
  Order(files, call, /*removes=*/true);
}

void OperatorCalls::Order(member::GroupMember& files, const Call& call, bool removes) {
  diskspb::Choice choice;
  if (!choice.ParseFromString(call.request)) return call.answer(MalformedCall());
  const objects::Figures figures = objects::ReadFigures(files.store(), cluster_);
  const Result<DiskOrder> order =
      removes ? OrderRemoval(figures, choice) : OrderDrain(figures, choice);
  if (!order.ok()) return call.answer(order.status());
  const cairnpb::Objects all = ReportOf(files.store(), cluster_);
  cairnpb::Objects chosen;
  for (const uint64_t id : order->disks) {
    *chosen.add_disks() =
        *std::ranges::find(all.disks(), log::Hex(id), &cairnpb::Objects::Disk::id);
  }
  ProposeToLedger(files, objects::EncodeCommand(order->command), chosen, call);
}

void OperatorCalls::Check(member::GroupMember&, const Call& call) {
  diskspb::CheckRequest request;
  if (!request.ParseFromString(call.request)) return call.answer(MalformedCall());
  if (node_.checks() == nullptr) {
    return call.answer(Status(StatusCode::kUnavailable, "it cannot reach disks; see its log"));
  }
  const Result<diskspb::CheckReport> report = node_.checks()->Poll(request);
  call.answer(report.ok() ? Result<std::string>(report->SerializeAsString()) : report.status());
}

void OperatorCalls::Disarm(member::GroupMember& files, const Call& call) {
  const std::vector<alarm::Alarm> alarms = apply::AlarmsToDisarm(files.alarms());
  if (alarms.empty()) return call.answer(std::string());
  ProposeAndRepeat(files, alarm::DisarmCommand(alarms.front()), &OperatorCalls::Disarm, call);
}

void OperatorCalls::ProposeAndRepeat(member::GroupMember& files, const std::string& command,
                                     Handler handler, const Call& call) {
  files.replica().Propose(
      command, call.deadline,
      lifetime_.Guard([this, handler, call](const Result<std::string>& applied) {
        if (!applied.ok()) return call.answer(applied);
        Begin(handler, call);
      }));
}

void OperatorCalls::MakeToken(member::GroupMember& files, const Call& call) {
  if (Status s = objects::CheckNodeName(call.request); !s.ok()) return call.answer(s);
  objects::pb::TokenChange change;
  change.mutable_add()->set_name(call.request);
  ChangeTokens(files, {change.SerializeAsString(), call.deadline, call.answer});
}

void OperatorCalls::ListTokens(member::GroupMember& files, const Call& call) {
  objects::pb::Tokens all = objects::ReadTokens(files.store());
  all.clear_members_secret();
  for (objects::pb::TokenRecord& token : *all.mutable_tokens()) {
    if (token.cluster() != cluster_.value) token.clear_cluster();
  }
  call.answer(all.SerializeAsString());
}

void OperatorCalls::ChangeTokens(member::GroupMember& files, const Call& call) {
  objects::pb::LedgerCommand command;
  objects::pb::TokenChange& change = *command.mutable_tokens();
  if (!change.ParseFromString(call.request)) return call.answer(MalformedCall());
  objects::Token token{change.add().name(), objects::KeyOfToken(files.store(), cluster_, 0), {}};
  if (change.has_add()) {
    if (Status s = objects::CheckNodeName(token.name); !s.ok()) return call.answer(s);
    for (const objects::pb::NodeRecord& node : objects::ReadNodes(files.store())) {
      if (!node.standalone()) token.members.push_back({node.address()});
    }
    if (token.members.empty()) {
      return call.answer(Status(StatusCode::kUnavailable,
                                "no member has a disk for objects; see `cairn disk ls`"));
    }
    change.mutable_add()->set_cluster(cluster_.value);
    change.mutable_add()->set_created_ms(files.UseClock().NowMs());
  }
  // A restored cluster has such records before it has agreed on their version.
  const bool has_records = objects::ReadLedgerState(files.store()).tokens_version() > 0;
  if (Status s = files.versions().Check(version::kFifth); !s.ok() && !has_records) {
    const bool old_will_do =
        change.has_add() && change.add().use() == objects::pb::TokenRecord::UNUSED;
    return old_will_do ? call.answer(objects::FormatToken(token)) : call.answer(s);
  }
  change.mutable_members_secret()->resize(objects::kPortSecretBytes);
  executor_.FillSecret(*change.mutable_members_secret());
  auto done = [this, token, answer = call.answer](const Result<std::string>& applied) mutable {
    const Result<objects::pb::LedgerReply> reply = objects::DecodeLedgerReply(applied);
    if (!reply.ok() || reply->token() == 0) return answer(applied);
    if (node_.store() == nullptr) return answer(NotServing());
    token.key = objects::KeyOfToken(node_.store()->store(), cluster_, reply->token());
    answer(objects::FormatToken(token));
  };
  files.replica().Propose(objects::EncodeCommand(command), call.deadline,
                          lifetime_.Guard(std::move(done)));
}

void OperatorCalls::ProposeToLedger(member::GroupMember& files, const std::string& command,
                                    const cairnpb::Objects& before, const Call& call) {
  const auto done = [answer = call.answer, before](const Result<std::string>& applied) {
    answer(applied.ok() ? Result<std::string>(before.SerializeAsString()) : applied);
  };
  files.replica().Propose(command, call.deadline, lifetime_.Guard(done));
}

}  // namespace cairn::s3
