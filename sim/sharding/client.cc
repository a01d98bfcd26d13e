#include "sim/sharding/client.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <numeric>

#include "proto/etcd/rpc.pb.h"
#include "sim/transactions.h"

namespace cairn::sim::shard {
namespace {

namespace pb = etcdserverpb;
using env::milliseconds;

std::string Account(uint64_t number) { return kBankBegin + std::to_string(number); }

Call CallOf(Call::Kind kind, std::string method, const google::protobuf::Message& request) {
  return {kind, std::move(method), request.SerializeAsString()};
}

// Whether the error says that the call has had no effect, and that it would get it again.
bool IsRefusal(const Status& status) {
  using enum StatusCode;
  const StatusCode code = status.code();
  return code == kInvalidArgument || code == kNotFound || code == kOutOfRange ||
         code == kPermissionDenied || code == kFailedPrecondition;
}

Connection::Metadata ForTheStore() { return {{"cairn-store", std::string(kStoreName)}}; }

template <class Request>
void SetAnyRange(Random& random, const std::string& lowest, Request* request) {
  const uint64_t from = random.Below(kOtherKeys);
  request->set_key(random.Chance(0.3) ? lowest : KeyName(from));
  if (request->key() == kBankBegin || random.Chance(0.6)) {
    request->set_range_end(KeyName(random.Between(from + 1, kOtherKeys)));
  }
}

Call PermissionCall(bool allow, const std::string& key, const std::string& range_end) {
  pb::AuthRoleGrantPermissionRequest grant;
  grant.set_name("r");
  grant.mutable_perm()->set_permtype(authpb::Permission::READWRITE);
  grant.mutable_perm()->set_key(key);
  grant.mutable_perm()->set_range_end(range_end);
  pb::AuthRoleRevokePermissionRequest revoke;
  revoke.set_role("r");
  revoke.set_key(key);
  revoke.set_range_end(range_end);
  return allow ? CallOf(Call::Kind::kAllow, "Auth/RoleGrantPermission", grant)
               : CallOf(Call::Kind::kForbid, "Auth/RoleRevokePermission", revoke);
}

std::vector<Call> CallsForUsers() {
  std::vector<Call> calls;
  for (const auto& [name, role] : {std::pair("root", "root"), {"u", "r"}}) {
    pb::AuthUserAddRequest user;
    user.set_name(name);
    user.set_password("secret");
    calls.push_back(CallOf(Call::Kind::kOther, "Auth/UserAdd", user));
    pb::AuthRoleAddRequest add;
    add.set_name(role);
    calls.push_back(CallOf(Call::Kind::kOther, "Auth/RoleAdd", add));
    pb::AuthUserGrantRoleRequest grant;
    grant.set_user(name);
    grant.set_role(role);
    calls.push_back(CallOf(Call::Kind::kOther, "Auth/UserGrantRole", grant));
  }
  calls.push_back(PermissionCall(true, kBankBegin, kGuardedBegin));
  calls.push_back(PermissionCall(true, kGuardedBegin, kKeysEnd));
  calls.push_back({Call::Kind::kOther, "Auth/AuthEnable", ""});
  return calls;
}

}  // namespace

// ---- One call

void Client::Start(Call call, Way way, Then then) {
  History& history = crowd_.history;
  call_ = &(history.calls[history.calls.size()] = std::move(call));
  call_->invoked = process_.world().now();
  call_->floor = history.seen_revision;
  call_->limited = !way.as_root && !crowd_.user_token.empty();
  way_ = way;
  then_ = std::move(then);
  began_calm_ = crowd_.calm;
  tried_ = false;
  metadata_ = ForTheStore();
  if (way.with_id) {
    call_->request_id = fmt::format("{:016x}{:016x}", random_.Next(), history.calls.size());
  }
  if (!call_->request_id.empty()) metadata_.emplace_back("cairn-request-id", call_->request_id);
  if (!call_->fence_key.empty()) {
    metadata_.emplace_back("cairn-fence",
                           fmt::format("{}@{}", call_->fence_key, call_->fence_revision));
  }
  Send();
}

void Client::Send() {
  const std::string& token = way_.as_root ? crowd_.root_token : crowd_.user_token;
  if (connection_ == nullptr || !connection_->Serves(token) || connected_with_ != metadata_ ||
      tried_ || random_.Chance(0.1)) {
    connected_with_ = metadata_;
    connection_ = std::make_unique<Connection>(process_, random_.Below(crowd_.options.members),
                                               token, metadata_);
  }
  // An impatient try is still on its way when the next one begins.
  const bool hasty = way_.with_id && !tried_ && !began_calm_ && random_.Chance(0.3);
  const env::Duration timeout = hasty         ? milliseconds(random_.Between(1, 20))
                                : crowd_.calm ? env::seconds(20)
                                              : crowd_.options.request_timeout;
  connection_->Call(call_->method, call_->request, timeout,
                    std::bind_front(&Client::OnAnswer, this));
}

void Client::OnAnswer(const Status& status, std::string_view response) {
  Call& call = *call_;
  const bool answered = status.ok() || IsRefusal(status);
  // A late repetition may have lost its answer to a compaction or a change of rights.
  const bool lost = status.code() == StatusCode::kAlreadyExists;
  const bool full = began_calm_ && status.message().ends_with("database space exceeded") &&
                    crowd_.excuses.MaybeExcuseNoSpace(call.invoked, process_.world().now());
  // Logs are so short here that a copy can fall behind without a fault. A snapshot ends its calls.
  const bool replaced = status.message().ends_with("server stopped") &&
                        (crowd_.last_snapshot >= call.invoked || crowd_.snapshot_waits());
  if (began_calm_ && replaced) crowd_.excuses.Excuse("calls that a snapshot has ended");
  if (!answered && began_calm_ && !full && !replaced &&
      !(lost && call.kind == Call::Kind::kOther)) {
    crowd_.violations.Report("errors",
                             "without faults, " + call.method + " gets " + status.ToString());
  }
  if (!answered && way_.with_id && !lost) {
    tried_ = true;
    process_.Schedule(process_.Now() + milliseconds(random_.Between(1, 50)), [this] { Send(); });
    return;
  }
  call.answered = process_.world().now();
  call.status = status;
  call.unknown = !status.ok() && (tried_ || !answered);
  call.response = response;
  pb::CompactionResponse any;  // every response begins with its header
  CHECK(any.ParseFromString(call.response));
  call.revision = any.header().revision();
  History& history = crowd_.history;
  history.seen_revision = std::max(history.seen_revision, call.revision);
  ++crowd_.counts[!status.ok() ? (call.unknown ? "unknown outcomes" : "refusals")
                  : tried_     ? "repeated writes"
                               : "answers"];
  call_ = nullptr;
  if (!answered) connected_with_.clear();
  process_.Post([then = std::move(then_), &call] { then(call); });
}

std::optional<size_t> Client::gateway() const {
  return call_ != nullptr ? std::optional(connection_->member()) : std::nullopt;
}

void Client::Think(std::function<void()> next) {
  idle_ = crowd_.stopping;
  if (idle_) return;
  const bool hurries = process_.world().now() < crowd_.hurry_until;
  const env::Duration most = hurries ? milliseconds(2) : crowd_.options.think_time_max;
  process_.Schedule(process_.Now() + env::sim::Upto(random_, most), std::move(next));
}

void Client::Do(Call call, bool as_root) {
  const bool writes = call.kind != Call::Kind::kRange;
  if ((call.kind == Call::Kind::kTxn || call.kind == Call::Kind::kPut) && random_.Chance(0.1)) {
    call.fence_key = KeyName(random_.Below(kOtherKeys));
    call.fence_revision = crowd_.history.seen_revision;
  }
  // A transaction that only reads ignores its id, which does no harm.
  Start(std::move(call), {as_root, writes && random_.Chance(0.4)},
        [this](const Call&) { Think([this] { Work(); }); });
}

// ---- The first client

void Client::SetUp(bool users) {
  pb::TxnRequest txn;
  for (uint64_t i = 0; i < kAccounts; ++i) {
    pb::PutRequest* const put = txn.add_success()->mutable_request_put();
    put->set_key(Account(i));
    put->set_value(fmt::format("{} {}", kFirstBalance, NewValue()));
  }
  Start(CallOf(Call::Kind::kTxn, "KV/Txn", txn), {.with_id = true},
        [this, users](const Call& call) {
          if (!call.status.ok())
            return Think([this, users] { SetUp(users); });  // the store is too new
          idle_ = !users;
          if (users) SetUpUsers(0);
        });
}

void Client::SetUpUsers(size_t step) {
  const std::vector<Call> calls = CallsForUsers();
  if (step == calls.size()) {
    return LogIn("root", &crowd_.root_token,
                 [this] { LogIn("u", &crowd_.user_token, [this] { idle_ = true; }); });
  }
  Start(calls[step], {.with_id = true}, [this, step](const Call&) { SetUpUsers(step + 1); });
}

void Client::LogIn(const std::string& user, std::string* token, std::function<void()> next) {
  pb::AuthenticateRequest request;
  request.set_name(user);
  request.set_password("secret");
  Start(CallOf(Call::Kind::kOther, "Auth/Authenticate", request), {},
        [this, user, token, next = std::move(next)](const Call& call) {
          pb::AuthenticateResponse response;
          CHECK(response.ParseFromString(call.response));
          *token = response.token();
          if (call.status.ok()) return next();
          Think([=, this] { LogIn(user, token, next); });
        });
}

void Client::ChangeRights(bool allow) {
  idle_ = crowd_.stopping;
  if (idle_) return;
  Start(PermissionCall(allow, kGuardedBegin, kKeysEnd), {.as_root = true, .with_id = true},
        [this, allow](const Call& call) {
          if (!call.status.ok())
            crowd_.violations.Report("access", "root gets " + call.status.ToString());
          ++crowd_.counts["changes of rights"];
          process_.Schedule(
              process_.Now() + env::sim::Upto(random_, milliseconds(allow ? 400 : 100)),
              [this, allow] { ChangeRights(!allow); });
        });
}

void Client::UseAllShards() {
  pb::TxnRequest txn;
  pb::RangeRequest* const range = txn.add_success()->mutable_request_range();
  range->set_key(kBankBegin);
  range->set_range_end(kKeysEnd);
  pb::PutRequest* const put = txn.add_success()->mutable_request_put();
  put->set_key(KeyName(0));
  put->set_value(NewValue());
  idle_ = false;
  Start(CallOf(Call::Kind::kTxn, "KV/Txn", txn), {.as_root = true, .with_id = true},
        [this](const Call&) { idle_ = true; });
}

// ---- Jobs

void Client::Work() {
  constexpr void (Client::*kJobs[])() = {&Client::Transfer, &Client::Read,  &Client::Put,
                                         &Client::Delete,   &Client::Txn,   &Client::Lease,
                                         &Client::Compact,  &Client::Repeat};
  const std::vector<uint64_t>& weights = crowd_.weights;
  uint64_t lot = random_.Below(std::reduce(weights.begin(), weights.end()));
  size_t job = 0;
  while (lot >= weights[job]) lot -= weights[job++];
  const auto work = kJobs[job];  // GCC's sanitizer misreads the index in a call
  (this->*work)();
}

std::string Client::NewValue() {
  return "#" + PaddedValue(random_, ++crowd_.history.last_value, crowd_.options.value_bytes_max) +
         "#";
}

int64_t Client::AnyLease() {
  const std::vector<int64_t>& leases = crowd_.history.leases;
  if (leases.empty() || random_.Chance(0.6)) return 0;
  return leases[leases.size() - 1 - random_.Below(std::min<size_t>(leases.size(), 2))];
}

// One that a client has seen, or one in a gap before it.
int64_t Client::PastRevision() {
  const std::map<size_t, Call>& calls = crowd_.history.calls;
  const size_t back =
      random_.Below(std::min<size_t>(calls.size(), OneOf<size_t>(random_, {10, 200})));
  const int64_t seen = calls.at(calls.size() - 1 - back).floor;
  return std::max<int64_t>(1, seen - static_cast<int64_t>(random_.Below(2)));
}

void Client::Transfer() {
  pb::RangeRequest range;
  range.set_key(kBankBegin);
  range.set_range_end(kBankEnd);
  Start(CallOf(Call::Kind::kRange, "KV/Range", range), {}, [this](const Call& read) {
    pb::RangeResponse accounts;
    CHECK(accounts.ParseFromString(read.response));
    if (accounts.kvs_size() != kAccounts) return Think([this] { Work(); });
    const uint64_t from = random_.Below(kAccounts),
                   to = (from + random_.Between(1, kAccounts - 1)) % kAccounts;
    const auto amount = static_cast<int64_t>(random_.Between(1, 30));
    pb::TxnRequest txn;
    for (const uint64_t number : {from, to}) {
      const mvccpb::KeyValue& account = accounts.kvs(static_cast<int>(number));
      pb::Compare* const compare = txn.add_compare();
      compare->set_key(account.key());
      compare->set_target(pb::Compare::MOD);
      compare->set_mod_revision(account.mod_revision());
      pb::PutRequest* const put = txn.add_success()->mutable_request_put();
      put->set_key(account.key());
      const int64_t balance =
          std::atoll(account.value().c_str()) + (number == to ? amount : -amount);
      put->set_value(fmt::format("{} {}", balance, NewValue()));
    }
    ++crowd_.counts["transfers"];
    Do(CallOf(Call::Kind::kTxn, "KV/Txn", txn));
  });
}

void Client::Read() {
  pb::RangeRequest range;
  SetAnyRange(random_, kBankBegin, &range);
  if (random_.Chance(0.3)) range.set_revision(PastRevision());
  if (random_.Chance(0.2)) range.set_limit(static_cast<int64_t>(random_.Between(1, 8)));
  range.set_serializable(random_.Chance(0.15));
  range.set_count_only(random_.Chance(0.05));
  if (random_.Chance(0.1)) {
    range.set_sort_order(pb::RangeRequest::DESCEND);
    range.set_sort_target(OneOf(random_, {pb::RangeRequest::KEY, pb::RangeRequest::VALUE}));
  }
  Do(CallOf(Call::Kind::kRange, "KV/Range", range));
}

void Client::Put() {
  pb::PutRequest put;
  put.set_key(KeyName(random_.Below(kOtherKeys)));
  put.set_value(NewValue());
  put.set_prev_kv(random_.Chance(0.3));
  put.set_ignore_lease(random_.Chance(0.1));
  if (!put.ignore_lease()) put.set_lease(AnyLease());
  Do(CallOf(Call::Kind::kPut, "KV/Put", put));
}

void Client::Delete() {
  pb::DeleteRangeRequest erase;
  SetAnyRange(random_, KeyName(0), &erase);
  erase.set_prev_kv(random_.Chance(0.5));
  Do(CallOf(Call::Kind::kDelete, "KV/DeleteRange", erase));
}

void Client::Txn() {
  History& history = crowd_.history;
  Value last = 0;
  pb::TxnRequest txn = MakeTxn(random_, {kOtherKeys, history.seen_revision, 0}, &last);
  const auto adapt = [this](const auto& self, pb::TxnRequest* each) -> void {
    for (auto* ops : {each->mutable_success(), each->mutable_failure()}) {
      for (pb::RequestOp& op : *ops) {
        if (op.has_request_txn()) self(self, op.mutable_request_txn());
        if (op.has_request_range()) op.mutable_request_range()->set_serializable(false);
        if (!op.has_request_put()) continue;
        pb::PutRequest* const put = op.mutable_request_put();
        if (!put->ignore_value()) put->set_value(NewValue());
        if (!put->ignore_lease()) put->set_lease(AnyLease());
      }
    }
  };
  adapt(adapt, &txn);
  Do(CallOf(Call::Kind::kTxn, "KV/Txn", txn));
}

void Client::Lease() {
  if (const int64_t lease = AnyLease(); lease != 0) {
    pb::LeaseRevokeRequest revoke;
    revoke.set_id(lease);
    return Do(CallOf(Call::Kind::kRevoke, "Lease/LeaseRevoke", revoke));
  }
  pb::LeaseGrantRequest grant;
  grant.set_id(crowd_.history.leases.emplace_back(++crowd_.history.last_value));
  grant.set_ttl(2);
  Do(CallOf(Call::Kind::kGrant, "Lease/LeaseGrant", grant));
}

// A compaction may take the history that another call's answer needs.
void Client::Compact() {
  if (crowd_.may_compact) {
    pb::CompactionRequest compact;
    compact.set_revision(PastRevision());
    crowd_.history.most_compacted = std::max(crowd_.history.most_compacted, compact.revision());
    return Do(CallOf(Call::Kind::kCompact, "KV/Compact", compact), /*as_root=*/true);
  }
  Read();
}

// Sends an old write again. The checker finds any effect, because no call explains it.
void Client::Repeat() {
  const std::map<size_t, Call>& calls = crowd_.history.calls;
  const auto is_write = [](const auto& each) {
    const Call& call = each.second;
    return call.kind == Call::Kind::kPut && !call.request_id.empty() && call.revision != 0;
  };
  const auto first = std::find_if(calls.find(random_.Below(calls.size())), calls.end(), is_write);
  if (first == calls.end()) return Read();
  Call again = first->second;
  again.kind = Call::Kind::kOther;
  Start(std::move(again), {}, [this, revision = first->second.revision](const Call& call) {
    if (call.status.ok() && call.revision != revision) {
      crowd_.violations.Report(
          "request ids", fmt::format("revision {} is repeated as {}", revision, call.revision));
    }
    ++crowd_.counts["late repetitions"];
    Think([this] { Work(); });
  });
}

// ---- Watcher

Watcher::Watcher(env::sim::Process& process, Crowd& crowd) : process_(process), crowd_(crowd) {
  Begin(1);
  Tick();
}

void Watcher::Begin(int64_t first) {
  Watched& next = crowd_.history.watches[crowd_.history.watches.size()];
  next.key = OneOf(random_, {kBankBegin, kBankBegin, KeyName(1)});
  next.range_end = OneOf(random_, {KeyName(2), KeyName(6), kKeysEnd});
  next.first = first;
  next.last = first - 1;
  watched_ = &next;
  broken_ = true;
}

void Watcher::Open() {
  pb::WatchRequest request;
  pb::WatchCreateRequest* const create = request.mutable_create_request();
  create->set_key(watched_->key);
  create->set_range_end(watched_->range_end);
  create->set_start_revision(watched_->last + 1);
  create->set_prev_kv(true);
  connection_ = std::make_unique<Connection>(process_, random_.Below(crowd_.options.members),
                                             crowd_.root_token, ForTheStore());
  stream_ = connection_->OpenStream("Watch/Watch", request.SerializeAsString(), this);
  heard_ = process_.Now();
  broken_ = false;
}

void Watcher::Tick() {
  if (!crowd_.stopping && random_.Chance(0.02)) {  // goes back, perhaps to before a split
    const auto& applied = crowd_.history.applied;
    const auto back = static_cast<ptrdiff_t>(random_.Below(std::min<size_t>(applied.size(), 60)));
    Begin(std::next(applied.rbegin(), back)->first);
  }
  if (broken_ || process_.Now() - heard_ > 4 * crowd_.options.election) {
    Open();
  } else if (crowd_.stopping || random_.Chance(0.2)) {
    pb::WatchRequest request;
    request.mutable_progress_request();
    connection_->Send(stream_, request.SerializeAsString());
  }
  process_.Schedule(process_.Now() + milliseconds(100), [this] { Tick(); });
}

void Watcher::OnMessage(std::string_view message) {
  pb::WatchResponse response;
  CHECK(response.ParseFromArray(message.data(), static_cast<int>(message.size())));
  if (broken_) return;
  heard_ = process_.Now();
  History& history = crowd_.history;
  if (const int64_t compacted = response.compact_revision(); compacted != 0) {
    if (compacted > history.most_compacted || compacted <= watched_->last + 1) {
      crowd_.violations.Report("watches", "a watch ends for a compaction that is not in its way");
    }
    return Begin(compacted);
  }
  broken_ = response.canceled();
  if (response.created() || response.canceled()) return;
  // A response has whole revisions.
  int64_t least = watched_->last + 1;
  for (const mvccpb::Event& event : response.events()) {
    if (event.kv().mod_revision() < least) {
      crowd_.violations.Report("watches", fmt::format("after revision {} comes {}", watched_->last,
                                                      event.ShortDebugString()));
    }
    least = watched_->last = event.kv().mod_revision();
    watched_->events.push_back(event);
    ++crowd_.counts["events"];
  }
  if (response.events().empty())
    watched_->last = std::max(watched_->last, response.header().revision());
  history.seen_revision =
      std::max(history.seen_revision, response.events().empty() ? 0 : watched_->last);
}

}  // namespace cairn::sim::shard
