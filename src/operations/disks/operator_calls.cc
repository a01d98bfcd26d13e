#include "src/operations/disks/operator_calls.h"

#include <algorithm>
#include <utility>

#include "proto/cairn/blocks.pb.h"
#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/cluster/apply/fence.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/member/host_view.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/catalog/default_key.h"
#include "src/objects/catalog/events.h"
#include "src/objects/catalog/reads.h"
#include "src/objects/chain/members_secret.h"
#include "src/objects/check/checks.h"
#include "src/objects/ledger/stripes.h"
#include "src/objects/manager/figures.h"
#include "src/objects/node/store_kind.h"
#include "src/objects/remote/ownership.h"
#include "src/objects/remote/token.h"
#include "src/operations/backups/calls.h"
#include "src/operations/disks/calls.h"
#include "src/operations/disks/disk_orders.h"
#include "src/services/objects/report.h"

namespace cairn::objects {
namespace {

// See members_secret.h.
constexpr version::Version kLaterSecrets = version::kSeventh;
// AccessKey::own_policies, which earlier members would store and ignore.
constexpr version::Version kPoliciesOfKeys = version::kSeventh;

Result<catalogpb::WriteReply> OnlyReplyOf(const Result<std::string>& applied) {
  if (!applied.ok()) return applied.status();
  catalogpb::BatchReply batch;
  CHECK(batch.ParseFromString(*applied) && batch.replies_size() == 1, "one reply for one write");
  return batch.replies(0);
}

// The writes that `cairn apply` needs, and the policy of a restored bucket.
bool ChangesSettings(const catalogpb::Write& write) {
  return write.has_create_bucket() || write.has_set_versioning() || write.has_set_lock_rule() ||
         write.has_set_setting() || write.has_set_policy() || write.has_set_access_block() ||
         (write.has_add_access_key() && write.replaces_key());
}

bool AsksForSettings(const catalogpb::Read& read) {
  return read.has_get_bucket() || read.has_get_policy() || read.has_get_setting() ||
         read.has_get_access_key() || read.events().rules();
}

// For an access key, the outcome only tells whether the caller's id and serial are right.
Result<catalogpb::ReadReply> ReadSettingsOf(member::StoreCopy& files, catalogpb::Read read) {
  read.mutable_caller()->set_is_operator(!read.has_get_access_key());
  catalogpb::ReadReply reply;
  const auto begun = BeginRead(files.store(), read, /*waits=*/true, &reply, &files.directory());
  if (!begun.ok()) return begun.status();
  reply.clear_access_keys();
  return reply;
}

Result<bool> HasDefaultKey(mvcc::Store& store) {
  catalogpb::Read read;
  read.set_get_access_key(true);
  read.mutable_caller()->set_access_key(kDefaultKeyIdAndSecret);
  read.mutable_caller()->set_key_serial(SerialOfSecret(kDefaultKeyIdAndSecret));
  const Result<catalogpb::ReadReply> reply = ReadAtOnce(store, read);
  if (!reply.ok()) return reply.status();
  return std::ranges::any_of(reply->access_keys(), IsDefaultKey);
}

}  // namespace

OperatorCalls::OperatorCalls(Node& node, frontend::CallTable& table,
                             const ResumeChecks& resume_checks)
    : node_(node), host_(node.host()), resume_checks_(resume_checks), cluster_(host_.cluster().id) {
  const auto add = [this, &table](const auto& declared, auto handler) {
    table.Add(declared,
              [this, handler](const auto& call) { return this->WithFreshFiles(handler, call); });
  };
  add(calls::kRead, &OperatorCalls::Read);
  add(calls::kWrite, &OperatorCalls::Write);
  add(calls::kFigures, &OperatorCalls::Figures);
  add(calls::kCoding, &OperatorCalls::SetCoding);
  add(calls::kDrain, &OperatorCalls::Order);
  add(calls::kRemoveDisks, &OperatorCalls::Order);
  add(calls::kToken, &OperatorCalls::MakeToken);
  add(calls::kTokens, &OperatorCalls::ListTokens);
  add(calls::kChangeTokens, &OperatorCalls::ChangeTokens);
  table.Add(calls::kResume, this, &OperatorCalls::Resume);
  table.Add(calls::kRelease, this, &OperatorCalls::Release);
  table.Add(calls::kDisarm, this, &OperatorCalls::Disarm);
  // A long check must outlast an election, and catches up by itself.
  table.Add(calls::kCheck, this, &OperatorCalls::Check);
  // These take and give bytes, so that the store's loop need not serialize the blocks.
  const auto add_blocks = [this, &table](const frontend::CallSpec& declared,
                                         BlockCalls::Kind kind) {
    table.Add({&declared, std::bind_front(&OperatorCalls::OnBlockCall, this, kind)});
  };
  add_blocks(frontend::kHoldBlocksCall, BlockCalls::Kind::kHold);
  add_blocks(frontend::kListBlocksCall, BlockCalls::Kind::kList);
  add_blocks(frontend::kReadBlocksCall, BlockCalls::Kind::kRead);
  add_blocks(frontend::kRefillBlocksCall, BlockCalls::Kind::kRefill);
}

env::Routine<Status> OperatorCalls::AskTenants(env::Time deadline) {
  for (const auto& check : resume_checks_) {
    const env::Future<Status> asked;
    check(deadline, asked.Setter());
    const Status claimed = co_await asked;
    if (!claimed.ok()) co_return claimed;
  }
  co_return OkStatus();
}

void OperatorCalls::OnBlockCall(BlockCalls::Kind kind, std::string_view request,
                                const frontend::OpenCall& call) {
  // The tenants are on other loops, and only a list of lacking blocks depends on them.
  blockspb::ListRequest list;
  if (kind != BlockCalls::Kind::kList || !frontend::Deserialize(request, &list) || !list.lacking())
    return ServeBlocks(kind, request, OkStatus(), call);
  lists_.Start(++last_list_, ListLackingBlocks(std::string(request), call));
}

env::Routine<> OperatorCalls::ListLackingBlocks(std::string request, frontend::OpenCall call) {
  const Status reclaimed = co_await AskTenants(call.deadline);
  ServeBlocks(BlockCalls::Kind::kList, request, reclaimed, call);
}

void OperatorCalls::ServeBlocks(BlockCalls::Kind kind, std::string_view request,
                                const Status& reclaimed, const frontend::OpenCall& call) {
  BlockCalls* const blocks = node_.block_calls();
  if (blocks == nullptr) return call.Fail(NotServing());
  blocks->Serve(kind, request, reclaimed, call.send);
}

// A node that starts under an alarm cannot record its disks, so it does not get ready. Neither does
// one whose disk is taken for a clone. The calls that end these states must work all the same.
member::StoreCopy* OperatorCalls::FilesFor(const frontend::CallSpec& call) {
  const bool forgets_twin = &call == &calls::kDrain && !node_.unusable_disks().empty();
  if (&call != &calls::kDisarm && !forgets_twin) return node_.store();
  const placement::StoreRecord* record = host_.stores().Find(kStoreName);
  return record != nullptr && record->kind == kStoreName ? host_.Find(record->group) : nullptr;
}

Status OperatorCalls::NotServing() const {
  return {StatusCode::kUnavailable,
          host_.stores().Find(kStoreName) == nullptr
              ? "the cluster has no store `files`; start a member with --listen-s3-urls"
              : "its replica of the store `files` does not serve; see `cairn status`"};
}

env::Routine<member::StoreCopy*> OperatorCalls::FreshFiles(const frontend::CallSpec& call,
                                                           env::Time deadline) {
  member::StoreCopy* const files = FilesFor(call);
  if (files == nullptr) co_return nullptr;
  const Status fresh = co_await background::ReadIndex(files->replica(), deadline);
  co_return fresh.ok() ? FilesFor(call) : nullptr;
}

template <class Handler, class Request, class Answer>
OperatorCalls::Later<Answer> OperatorCalls::WithFreshFiles(
    Handler handler, const frontend::TypedCall<Request, Answer>& call) {
  member::StoreCopy* const files = co_await FreshFiles(*call.declared, call.deadline);
  if (files == nullptr) co_return NotServing();
  const Later<Answer> work = (this->*handler)(*files, call);
  co_return co_await work;
}

OperatorCalls::Later<catalogpb::ReadReply> OperatorCalls::Read(
    member::StoreCopy& files, const frontend::Incoming<calls::kRead>& call) {
  catalogpb::Read read = call.request;
  if (AsksForSettings(read)) co_return ReadSettingsOf(files, std::move(read));
  if (!read.list_access_keys() && !read.list_buckets() && !read.events().webhooks())
    co_return frontend::MalformedCall();
  read.mutable_caller()->set_is_operator(true);
  Result<catalogpb::ReadReply> reply = ReadAtOnce(files.store(), read);
  if (!reply.ok()) co_return reply.status();
  const auth::Directory* users = files.directory().cluster();
  for (catalogpb::AccessKey& key : *reply->mutable_access_keys()) {
    const auth::User* user = users != nullptr ? users->FindUser(key.user()) : nullptr;
    if (user == nullptr || user->id != key.user_id()) key.clear_user_id();
    key.clear_serial();  // it may follow from the secret
  }
  co_return reply;
}

OperatorCalls::Later<catalogpb::WriteReply> OperatorCalls::Write(
    member::StoreCopy& files, const frontend::Incoming<calls::kWrite>& call) {
  using catalogpb::Write;
  catalogpb::Batch batch;
  batch.set_time(host_.executor().UnixNanos() / 1'000'000);
  Write& write = *batch.add_writes() =
      call.request.has_extended() ? call.request.extended() : call.request;
  if (write.has_format5_key()) write.set_allocated_add_access_key(write.release_format5_key());
  const bool has_policies = !write.add_access_key().own_policies().empty();
  if (Status s = has_policies ? files.versions().Check(kPoliciesOfKeys) : OkStatus(); !s.ok())
    co_return s;
  if (write.op_case() != Write::kAddAccessKey && write.op_case() != Write::kRemoveAccessKey &&
      write.op_case() != Write::kSetQuota && !ChangesSettings(write) && !write.has_events()) {
    co_return frontend::MalformedCall();
  }
  batch.set_strict_rights(true);
  write.mutable_caller()->set_is_operator(true);
  const bool adds_other_key = write.has_add_access_key() && !IsDefaultKey(write.add_access_key());
  const Result<bool> ends_default_key = adds_other_key ? HasDefaultKey(files.store()) : false;
  if (!ends_default_key.ok()) co_return ends_default_key.status();
  const env::Future<Result<std::string>> proposal;
  files.replica().Propose(EncodeBatch(batch), call.deadline, proposal.Setter());
  const Result<std::string> applied = co_await proposal;
  Result<catalogpb::WriteReply> reply = OnlyReplyOf(applied);
  if (!*ends_default_key || !reply.ok() || reply->outcome() != catalogpb::OK) co_return reply;

  // In an entry of its own, because a refused key must not leave the store without any.
  member::StoreCopy* const later = FilesFor(*call.declared);
  if (later == nullptr) co_return NotServing();
  write = RemovalOfDefaultKey();
  const env::Future<Status> removal =
      background::Propose(later->replica(), EncodeBatch(batch), call.deadline);
  const Status removed = co_await removal;
  if (!removed.ok()) co_return removed;
  log::Warn("a new access key takes the place of minioadmin, which is removed", {});
  co_return reply;
}

OperatorCalls::Later<cairnpb::Objects> OperatorCalls::Figures(
    member::StoreCopy& files, const frontend::Incoming<calls::kFigures>&) {
  co_return ReportOf(files.store(), cluster_);
}

OperatorCalls::Later<cairnpb::Objects> OperatorCalls::Resume(
    const frontend::Incoming<calls::kResume>& call) {
  const Status allowed = co_await AskTenants(call.deadline);
  if (!allowed.ok()) co_return allowed;
  member::StoreCopy* const files = co_await FreshFiles(*call.declared, call.deadline);
  if (files == nullptr) co_return NotServing();
  const cairnpb::Objects before = ReportOf(files->store(), cluster_);
  const env::Future<Status> proposal =
      background::Propose(files->replica(), ResumeCommand(cluster_), call.deadline);
  const Status applied = co_await proposal;
  if (!applied.ok()) co_return applied;
  co_return before;
}

OperatorCalls::Later<frontend::Empty> OperatorCalls::Release(
    const frontend::Incoming<calls::kRelease>& call) {
  for (;;) {
    member::StoreCopy* const files = co_await FreshFiles(*call.declared, call.deadline);
    if (files == nullptr) co_return NotServing();
    const pb::LedgerState state = ReadLedgerState(files->store());
    if (state.holds().empty()) co_return frontend::Empty();
    pb::LedgerCommand command;
    command.mutable_hold()->set_id(state.holds(0).id());
    const env::Future<Status> proposal =
        background::Propose(files->replica(), EncodeCommand(command), call.deadline);
    const Status applied = co_await proposal;
    if (!applied.ok()) co_return applied;
  }
}

OperatorCalls::Later<frontend::Empty> OperatorCalls::SetCoding(
    member::StoreCopy& files, const frontend::Incoming<calls::kCoding>& call) {
  constexpr uint64_t kLongestWaitMs = uint64_t{366} * 24 * 3'600'000;
  pb::LedgerCommand command;
  const pb::Coding& coding = *command.mutable_coding() = call.request;
  if (coding.after_ms() > kLongestWaitMs) co_return Invalid("--after must be at most a year");
  const Scheme scheme = Scheme::Of(coding.scheme());
  if (scheme.coded() && ChooseScheme(coding, ReadNodes(files.store())) != scheme) {
    co_return Status(
        StatusCode::kFailedPrecondition,
        scheme.name() + " needs " + std::to_string(scheme.width()) +
            " machines, of which at most " + std::to_string(scheme.parity) +
            " count in each zone, or as many disks on the only machine; see `cairn disk ls`");
  }
  const env::Future<Status> proposal =
      background::Propose(files.replica(), EncodeCommand(command), call.deadline);
  const Status applied = co_await proposal;
  if (!applied.ok()) co_return applied;
  co_return frontend::Empty();
}

OperatorCalls::Later<cairnpb::Objects> OperatorCalls::Order(
    member::StoreCopy& files, const frontend::Incoming<calls::kDrain>& call) {
  const bool removes = call.declared == &calls::kRemoveDisks;
  const auto figures = ReadFigures(files.store(), cluster_);
  const Result<DiskOrder> order =
      removes ? OrderRemoval(figures, call.request) : OrderDrain(figures, call.request);
  if (!order.ok()) co_return order.status();
  const cairnpb::Objects all = ReportOf(files.store(), cluster_);
  cairnpb::Objects chosen;
  for (const uint64_t id : order->disks) {
    *chosen.add_disks() =
        *std::ranges::find(all.disks(), log::Hex(id), &cairnpb::Objects::Disk::id);
  }
  const env::Future<Status> proposal =
      background::Propose(files.replica(), EncodeCommand(order->command), call.deadline);
  const Status applied = co_await proposal;
  if (!applied.ok()) co_return applied;
  co_return chosen;
}

Result<diskspb::CheckReport> OperatorCalls::Check(const frontend::Incoming<calls::kCheck>& call) {
  if (node_.store() == nullptr) return NotServing();
  if (node_.checks() == nullptr)
    return Status(StatusCode::kUnavailable, "it cannot reach disks; see its log");
  return node_.checks()->Poll(call.request);
}

OperatorCalls::Later<frontend::Empty> OperatorCalls::Disarm(
    const frontend::Incoming<calls::kDisarm>& call) {
  for (;;) {
    member::StoreCopy* const files = co_await FreshFiles(*call.declared, call.deadline);
    if (files == nullptr) co_return NotServing();
    const std::vector<alarm::Alarm> alarms = apply::AlarmsToDisarm(files->alarms());
    if (alarms.empty()) co_return frontend::Empty();
    const env::Future<Status> proposal =
        background::Propose(files->replica(), alarm::DisarmCommand(alarms.front()), call.deadline);
    const Status applied = co_await proposal;
    if (!applied.ok()) co_return applied;
  }
}

OperatorCalls::Later<std::string> OperatorCalls::MakeToken(
    member::StoreCopy& files, const frontend::Incoming<calls::kToken>& call) {
  if (Status s = CheckNodeName(call.request); !s.ok()) co_return s;
  pb::TokenChange change;
  change.mutable_add()->set_name(call.request);
  const frontend::Incoming<calls::kChangeTokens> general{frontend::OpenCall(call),
                                                         &calls::kChangeTokens, change};
  co_return co_await ChangeTokens(files, general);
}

OperatorCalls::Later<pb::Tokens> OperatorCalls::ListTokens(
    member::StoreCopy& files, const frontend::Incoming<calls::kTokens>&) {
  pb::Tokens all = ReadTokens(files.store());
  all.set_members_secret(WithoutSecrets(all.members_secret()));
  for (pb::TokenRecord& token : *all.mutable_tokens()) {
    if (token.cluster() != cluster_.value) token.clear_cluster();
  }
  co_return all;
}

OperatorCalls::Later<std::string> OperatorCalls::ChangeTokens(
    member::StoreCopy& files, const frontend::Incoming<calls::kChangeTokens>& call) {
  pb::LedgerCommand command;
  pb::TokenChange& change = *command.mutable_tokens() = call.request;
  Token token{change.add().name(), {}, {}};
  if (change.has_add()) {
    if (Status s = CheckNodeName(token.name); !s.ok()) co_return s;
    for (const pb::NodeRecord& node : ReadNodes(files.store())) {
      if (!node.standalone()) token.members.push_back({node.address()});
    }
    if (token.members.empty()) {
      co_return Status(StatusCode::kUnavailable,
                       "no member has a disk for objects; see `cairn disk ls`");
    }
    change.mutable_add()->set_cluster(cluster_.value);
    change.mutable_add()->set_created_ms(host_.UseClock().NowMs());
  }
  const bool replaces = change.members_secret().size() == kLaterSecretBytes;
  if (Status s = replaces ? files.versions().Check(kLaterSecrets) : OkStatus(); !s.ok())
    co_return s;
  change.mutable_members_secret()->resize(replaces ? kLaterSecretBytes : kPortSecretBytes);
  host_.executor().FillSecret(*change.mutable_members_secret());
  const env::Future<Result<std::string>> proposal;
  files.replica().Propose(EncodeCommand(command), call.deadline, proposal.Setter());
  const Result<std::string> applied = co_await proposal;
  const Result<pb::LedgerReply> reply = DecodeLedgerReply(applied);
  if (!reply.ok() || reply->token() == 0) co_return applied;
  if (node_.store() == nullptr) co_return NotServing();
  token.key = KeyOfToken(node_.store()->store(), cluster_, reply->token());
  co_return FormatToken(token);
}

}  // namespace cairn::objects
