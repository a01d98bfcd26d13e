#include "src/services/sharding/gateway/root_calls.h"

#include <algorithm>
#include <list>
#include <map>
#include <optional>
#include <utility>

#include "src/base/proto.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/sharding/gateway/job.h"
#include "src/services/sharding/gateway/paced_read.h"
#include "src/services/sharding/gateway/round.h"

namespace cairn::sharding {
namespace {

constexpr std::string_view kRevokePath = "/etcdserverpb.Lease/LeaseRevoke";
constexpr std::string_view kTimeToLivePath = "/etcdserverpb.Lease/LeaseTimeToLive";
constexpr std::string_view kLeasesPath = "/etcdserverpb.Lease/LeaseLeases";
constexpr std::string_view kCompactPath = "/etcdserverpb.KV/Compact";
constexpr std::string_view kDefragmentPath = "/etcdserverpb.Maintenance/Defragment";
constexpr std::string_view kStatusPath = "/etcdserverpb.Maintenance/Status";
constexpr std::string_view kMemberListPath = "/etcdserverpb.Cluster/MemberList";

constexpr std::string_view kRootMethods[] = {
    kRevokePath,
    kTimeToLivePath,
    kLeasesPath,
    kCompactPath,
    kDefragmentPath,
    kStatusPath,
    kMemberListPath,
    "/etcdserverpb.Auth/Authenticate",
    "/etcdserverpb.Lease/LeaseGrant",
    "/etcdserverpb.Maintenance/Alarm",
    "/etcdserverpb.Maintenance/Downgrade",
    "/etcdserverpb.Maintenance/MoveLeader",
    "/etcdserverpb.Auth/AuthDisable",
    "/etcdserverpb.Auth/AuthEnable",
    "/etcdserverpb.Auth/AuthStatus",
    "/etcdserverpb.Auth/RoleAdd",
    "/etcdserverpb.Auth/RoleDelete",
    "/etcdserverpb.Auth/RoleGet",
    "/etcdserverpb.Auth/RoleGrantPermission",
    "/etcdserverpb.Auth/RoleList",
    "/etcdserverpb.Auth/RoleRevokePermission",
    "/etcdserverpb.Auth/UserAdd",
    "/etcdserverpb.Auth/UserChangePassword",
    "/etcdserverpb.Auth/UserDelete",
    "/etcdserverpb.Auth/UserGet",
    "/etcdserverpb.Auth/UserGrantRole",
    "/etcdserverpb.Auth/UserList",
    "/etcdserverpb.Auth/UserRevokeRole",
};

// Removing old versions merges all files of a shard.
constexpr env::Duration kRemovalTimeout = env::seconds(3600);

constexpr uint32_t kPhysicalField[] = {2};  // of a CompactionRequest
constexpr uint32_t kSizeFields[] = {3, 9};  // of a StatusResponse

// Copies a message whose fields are numbers and strings, without some of them.
std::string Without(std::string_view message, std::span<const uint32_t> dropped) {
  std::string rest;
  ProtoWriter writer(&rest);
  for (ProtoReader reader(message); reader.Next();) {
    const uint32_t field = reader.key() >> 3;
    if (std::ranges::count(dropped, field) > 0) continue;
    if (reader.key() == ProtoKey(field, ProtoType::kBytes))
      writer.BytesAlways(field, reader.bytes());
    if (reader.key() == ProtoKey(field, ProtoType::kVarint)) writer.Varint(field, reader.varint());
  }
  return rest;
}

// Fields for the answer to Status.
std::string SizesOf(const Result<ShardAnswers>& sizes) {
  std::string fields;
  if (!sizes.ok()) {
    ProtoWriter(&fields).Bytes(
        8, "cairn: the root or a shard does not answer; see `cairn store status`");
    return fields;
  }
  uint64_t bytes = 0;
  for (const std::string& reply : sizes->replies) bytes += WireReader(reply).Varint();
  for (const uint32_t field : kSizeFields) ProtoWriter(&fields).Varint(field, bytes);
  return fields;
}

// Whether the root gives the call a revision of its own. A repetition must get the first one again.
bool GetsRevision(std::string_view path) {
  if (!path.starts_with("/etcdserverpb.Auth/")) return path == kRevokePath || path == kCompactPath;
  return !path.ends_with("Get") && !path.ends_with("List") && !path.ends_with("Status") &&
         !path.ends_with("Authenticate");
}

class RootCall final : public CallJob {
 public:
  RootCall(Context& context, const http::CallInfo& info, std::string_view message,
           http::UnaryCall call)
      : CallJob(context, info, message, call),
        path_(*std::ranges::find(kRootMethods, info.path)),
        origin_(info),
        clients_deadline_(info.deadline),
        inner_(context.executor, context.root) {}

  // The root finds out who calls. The gateway needs to know that only for the keys of leases, and
  // for a physical compaction, which the root gets as a plain one.
  void Take(const http::CallInfo& info) {
    Start(info,
          path_ == kRevokePath || path_ == kTimeToLivePath || path_ == kLeasesPath || physical());
  }

 private:
  int64_t lease() const { return NumberField(message(), 1); }
  // The second field of Compact and of LeaseTimeToLive.
  bool flag() const { return NumberField(message(), 2) != 0; }
  bool physical() const { return path_ == kCompactPath && flag(); }

  void Try() override {
    run_.emplace(Run()).Start(Guard([this] {
      run_->result().ok() ? Reply(std::move(answer_), wrote_) : Fail(run_->result());
    }));
  }

  env::Routine<Status> Run() {
    if (physical() && identity().limited) co_return etcd::EtcdError(Reason::kPermissionDenied);
    int64_t revision = 0;
    std::string sizes;
    if (path_ != kMemberListPath) {
      const Round round = AskShards(context(), FirstQuestion(identity().limited));
      Result<ShardAnswers> before = co_await round;
      if (before.ok() && !identity().limited && before->now.users_changed > identity().as_of) {
        const Round again = AskShards(context(), FirstQuestion(/*limited=*/true));
        before = co_await again;
      }
      if (before.ok()) revision = before->now.revision;
      // Status must answer also if the store does not work.
      if (path_ == kStatusPath) sizes = SizesOf(before);
      if (path_ != kStatusPath && !before.ok()) co_return before.status();
    }
    if (call().cancelled()) co_return CallHasEnded();

    // Only the shards have versions to remove.
    const env::Future<Result<std::string>> asked;
    inner_.Start(origin_, path_, physical() ? Without(message(), kPhysicalField) : message(),
                 asked.Setter());
    const Result<std::string> reply = co_await asked;
    if (!reply.ok()) co_return reply.status();
    const Headed headed = SplitHeader(*reply);
    revision = GetsRevision(path_) ? headed.revision : std::max(revision, headed.revision);
    if (path_ == kRevokePath) context().own_writes.NoteInAll(revision);
    if (!reply->empty()) answer_->AppendSmall(context().Answer(revision, {}));
    const Status room = path_ == kStatusPath
                            ? answer_->Append(Without(headed.rest, kSizeFields) + sizes)
                            : answer_->Append(headed.rest);
    if (!room.ok()) co_return room;

    if (path_ == kTimeToLivePath && flag() && NumberField(*reply, 4) != 0)
      co_return co_await AppendLeaseKeys();
    if (!physical() && path_ != kDefragmentPath) co_return OkStatus();
    const env::Time until = std::min(clients_deadline_, Time() + kRemovalTimeout);
    const Round removal = AskShards(context(), {kRemoveHiddenCall, nullptr, until});
    const Result<ShardAnswers> removed = co_await removal;
    co_return removed.status();
  }

  // For the shards, before the root is asked.
  ShardQuestion FirstQuestion(bool limited) const {
    if (path_ == kStatusPath)
      return {kSizeCall, nullptr, std::min(deadline(), Time() + context().limits.election_timeout)};
    if (limited && path_ == kRevokePath)
      return MayWriteKeysOf({lease()}, identity().caller, deadline());
    if (limited && path_ == kLeasesPath) {
      return {kLeaseRightCall, identity().caller, deadline(),
              codec::Encode(codec::Fixed(LeaseRight::kReadKeysOfAll))};
    }
    return {.caller = nullptr, .deadline = deadline()};
  }

  // Each shard sends one page. If one has more, the next round begins behind its last key.
  env::Routine<Status> AppendLeaseKeys() {
    wrote_ = false;
    std::string after;
    for (bool more = true; more;) {
      if (call().cancelled()) co_return CallHasEnded();
      ShardQuestion question{kLeaseKeysCall, identity().caller,
                             Time() + context().limits.request_timeout};
      question.body = codec::Encode(lease(), codec::Rest(after));
      question.leases.push_back(lease());
      const Round round = AskShards(context(), std::move(question));
      const Result<ShardAnswers> pages = co_await round;
      if (!pages.ok()) co_return pages.status();
      more = false;
      for (size_t i = 0; i < pages->replies.size() && !more; ++i) {
        WireReader page(pages->replies[i]);
        more = page.U8() != 0;
        std::string fields;
        while (!page.rest().empty()) ProtoWriter(&fields).BytesAlways(5, after = page.String());
        if (Status room = answer_->Append(fields); !room.ok()) co_return room;
      }
    }
    co_return OkStatus();
  }

  const std::string_view path_;
  const etcd::CallOrigin origin_;
  const env::Time clients_deadline_;
  std::unique_ptr<Gathered> answer_ = std::make_unique<Gathered>(context());
  bool wrote_ = true;
  etcd::InnerCall inner_;
  std::optional<env::Routine<Status>> run_;
};

// Passes keep-alives on. A user who may not write a lease's keys may not keep them either.
class KeepAliveCall final : public StreamJob, private http::LocalReceiver {
 public:
  KeepAliveCall(Context& context, const http::CallInfo& info, http::StreamCall call)
      : StreamJob(context, info, call) {}

  void OnRequest(std::string_view message) override {
    constexpr size_t kMostWaiting = 65536;
    if (waiting_.size() + revisions_.size() >= kMostWaiting)
      return End(etcd::EtcdError(Reason::kTooManyRequests));
    const auto request = waiting_.insert(waiting_.end(), {std::string(message), std::nullopt});
    Identify([this, request](const Result<Identity>& identity) {
      // An election, or a shard that is down, must not end the leases of all keys.
      const env::Time soon = Time() + context().limits.election_timeout / 2;
      // The root refuses a token that is not valid.
      const Identity who = identity.ok() ? *identity : Identity();
      if (who.limited) return Judge(request, who.caller, soon);
      context().store.AskNow(soon, Guard([this, request, who, soon](const Result<Now>& now) {
                               if (now.ok() && now->users_changed > who.as_of)
                                 return Judge(request, who.caller, soon);
                               Forward(request, now.ok() ? now->revision : 0);
                             }));
    });
  }
  void OnHalfClose() override {
    half_closed_ = true;
    if (!waiting_.empty()) return;
    inner_ != nullptr ? inner_->HalfClose() : End(OkStatus());
  }
  void OnDrained() override {
    if (inner_ != nullptr) inner_->Drained();
  }

 private:
  struct Waiting {
    std::string message;
    std::optional<Round> round;
  };

  // Forwards the request, unless a shard has keys of the lease that the caller may not write.
  void Judge(std::list<Waiting>::iterator request, etcd::CallerPtr caller, env::Time deadline) {
    const int64_t lease = NumberField(request->message, 1);
    request->round.emplace(
        AskShards(context(), MayWriteKeysOf({lease}, std::move(caller), deadline)));
    request->round->Start(Guard([this, request] {
      const Result<ShardAnswers>& judged = request->round->result();
      if (!judged.ok() && !MayPass(judged.status())) return End(judged.status());
      Forward(request, judged.ok() ? judged->now.revision : 0);
    }));
  }

  void Forward(std::list<Waiting>::iterator request, int64_t revision) {
    if (over() || ended_) return;
    if (inner_ == nullptr) {
      auto started = context().root.StartLocal(origin().InfoFor(kKeepAlivePath), this);
      if (!started.ok()) return End(started.status());
      inner_ = *std::move(started);
    }
    revisions_.emplace(NumberField(request->message, 1), revision);
    inner_->Send(request->message);
    waiting_.erase(request);
    if (half_closed_) OnHalfClose();
  }

  // The revision is from before the request. So if the lease ends, it does so at a later one.
  size_t OnMessage(std::string message) override {
    Headed answer = SplitHeader(message);
    const int64_t lease = NumberField(answer.rest, 2);
    if (const auto asked = revisions_.lower_bound(lease);
        asked != revisions_.end() && asked->first == lease)
      answer.revision = std::max(answer.revision, revisions_.extract(asked).mapped());
    return call().Send(context().Answer(answer.revision, answer.rest));
  }
  void OnBegin(uint64_t) override {}
  size_t OnPiece(std::string) override { return 0; }
  size_t unsent_bytes() const override { return call().unsent_bytes(); }
  // The inner call must outlive this.
  void OnDone(const Status& status) override {
    ended_ = true;
    context().executor.AtTurnEnd(Guard([this, status] { End(status); }));
  }

  std::list<Waiting> waiting_;
  std::multimap<int64_t, int64_t> revisions_;  // by lease, for the requests at the root
  bool half_closed_ = false, ended_ = false;
  std::unique_ptr<http::LocalCall> inner_;
};

}  // namespace

std::span<const std::string_view> RootMethods() { return kRootMethods; }

void TakeForRoot(Context& context, const http::CallInfo& info, std::string_view message,
                 http::UnaryCall call) {
  Job::Make<RootCall>(context, info, message, call)->Take(info);
}

std::unique_ptr<http::StreamHandler> TakeKeepAlive(Context& context, const http::CallInfo& info,
                                                   http::StreamCall call) {
  return StreamJob::Open<KeepAliveCall>(context, info, call);
}

}  // namespace cairn::sharding
