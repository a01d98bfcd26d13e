#include "src/services/sharding/gateway/root_calls.h"

#include <algorithm>
#include <list>
#include <map>
#include <utility>

#include "src/base/proto.h"
#include "src/services/etcd/api/errors.h"
#include "src/services/sharding/gateway/job.h"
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
constexpr env::Duration kRemovalPatience = env::seconds(3600);

// Copies a message whose fields are numbers and strings, without those for which `drop` is true.
template <class Drop>
std::string Without(std::string_view message, Drop drop) {
  std::string rest;
  ProtoWriter writer(&rest);
  for (ProtoReader reader(message); reader.Next();) {
    const uint32_t field = reader.key() >> 3;
    if (drop(field)) continue;
    if (reader.key() == ProtoKey(field, ProtoType::kBytes))
      writer.BytesAlways(field, reader.bytes());
    if (reader.key() == ProtoKey(field, ProtoType::kVarint)) writer.Varint(field, reader.varint());
  }
  return rest;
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

  // The root finds out who calls. The gateway needs to know that only for the keys of leases.
  void Take(const http::CallInfo& info) {
    Start(info, path_ == kRevokePath || path_ == kTimeToLivePath || path_ == kLeasesPath);
  }

 private:
  int64_t lease() const { return NumberField(message(), 1); }
  void Ask(Round::Question question, void (RootCall::*next)(const Result<Round::Answers>&)) {
    round_ = Round::Start(context(), std::move(question), Guard(std::bind_front(next, this)));
  }

  // ---- Before the root

  void Try() override {
    if (path_ == kMemberListPath) return Forward();
    if (path_ == kStatusPath) {
      const env::Time soon = std::min(deadline(), Time() + context().limits.election_timeout);
      return Ask({.kind = kSizeCall, .caller = {}, .deadline = soon}, &RootCall::OnSizes);
    }
    if (identity().limited && path_ == kRevokePath)
      return Ask(Round::MayWriteKeysOf({lease()}, identity().caller, deadline()),
                 &RootCall::OnJudged);
    if (identity().limited && path_ == kLeasesPath) {
      return Ask({kLeaseRightCall,
                  identity().caller,
                  deadline(),
                  {static_cast<char>(LeaseRight::kReadKeysOfAll)}},
                 &RootCall::OnJudged);
    }
    context().store.AskNow(deadline(), Guard([this](const Result<Now>& now) {
                             if (!now.ok()) return TryAgain(now.status());
                             revision_ = now->revision;
                             Forward();
                           }));
  }
  void OnJudged(const Result<Round::Answers>& answers) {
    if (!answers.ok()) return Fail(answers.status());
    revision_ = answers->now.revision;
    Forward();
  }
  // Status must answer also if the store does not work.
  void OnSizes(const Result<Round::Answers>& answers) {
    if (answers.ok()) {
      revision_ = answers->now.revision;
      uint64_t bytes = 0;
      for (const std::string& reply : answers->replies) bytes += WireReader(reply).Varint();
      for (const uint32_t field : {3u, 9u}) ProtoWriter(&sizes_).Varint(field, bytes);
    } else {
      ProtoWriter(&sizes_).Bytes(
          8, "cairn: the root or a shard does not answer; see `cairn store status`");
    }
    Forward();
  }

  void Forward() {
    if (!Wanted()) return;
    // Only the shards have versions to remove.
    const bool compacts = path_ == kCompactPath && NumberField(message(), 2) != 0;
    removes_ = compacts || path_ == kDefragmentPath;
    inner_.Start(
        origin_, path_,
        compacts ? Without(message(), [](uint32_t field) { return field == 2; }) : message(),
        Then<&RootCall::OnAnswer>(this));
  }

  // ---- After the root

  void OnAnswer(const Result<std::string>& reply) {
    if (!reply.ok()) return Fail(reply.status());
    const Headed headed = SplitHeader(*reply);
    answer_ = std::make_unique<Gathered>(context());
    revision_ = GetsRevision(path_) ? headed.revision : std::max(revision_, headed.revision);
    if (path_ == kRevokePath) context().own_writes.NoteInAll(revision_);
    if (!reply->empty()) answer_->AppendSmall(context().Answer(revision_, {}));
    const Status room =
        path_ == kStatusPath
            ? answer_->Append(
                  Without(headed.rest, [](uint32_t field) { return field == 3 || field == 9; }) +
                  sizes_)
            : answer_->Append(headed.rest);
    if (!room.ok()) return Fail(room);
    if (path_ == kTimeToLivePath && NumberField(message(), 2) != 0 && NumberField(*reply, 4) != 0)
      return AskForKeys({});
    if (!removes_) return Reply(std::move(answer_), /*wrote=*/true);
    Ask({.kind = kRemoveHiddenCall,
         .caller = {},
         .deadline = std::min(clients_deadline_, Time() + kRemovalPatience)},
        &RootCall::OnRemoved);
  }
  void OnRemoved(const Result<Round::Answers>& answers) {
    answers.ok() ? Reply(std::move(answer_), /*wrote=*/true) : Fail(answers.status());
  }

  void AskForKeys(std::string_view after) {
    Round::Question question{kLeaseKeysCall, identity().caller,
                             Time() + context().limits.request_timeout};
    question.body = codec::Encode(lease(), codec::Rest(after));
    question.leases = {lease()};
    Ask(std::move(question), &RootCall::OnKeys);
  }
  void OnKeys(const Result<Round::Answers>& answers) {
    if (!answers.ok()) return Fail(answers.status());
    if (!Wanted()) return;
    for (const std::string& page : answers->replies) {
      WireReader reader(page);
      const bool more = reader.U8() != 0;
      std::string fields;
      std::string_view key;
      while (!reader.rest().empty()) ProtoWriter(&fields).BytesAlways(5, key = reader.String());
      if (Status room = answer_->Append(fields); !room.ok()) return Fail(room);
      if (more) return AskForKeys(key);
    }
    Reply(std::move(answer_), /*wrote=*/false);
  }

  const std::string_view path_;
  const etcd::CallOrigin origin_;
  const env::Time clients_deadline_;
  int64_t revision_ = 0;
  std::string sizes_;  // fields for the answer to Status
  bool removes_ = false;
  std::unique_ptr<Gathered> answer_;
  std::shared_ptr<Round> round_;
  etcd::InnerCall inner_;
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
    const auto request = waiting_.insert(waiting_.end(), {std::string(message), nullptr});
    Identify([this, request](const Result<Identity>& identity) {
      // An election, or a shard that is down, must not end the leases of all keys.
      const env::Time soon = Time() + context().limits.election_timeout / 2;
      // The root refuses a token that is not valid.
      if (!identity.ok() || !identity->limited) {
        return context().store.AskNow(soon, Guard([this, request](const Result<Now>& now) {
                                        Forward(request, now.ok() ? now->revision : 0);
                                      }));
      }
      request->round = Round::Start(
          context(),
          Round::MayWriteKeysOf({NumberField(request->message, 1)}, identity->caller, soon),
          Guard([this, request](const Result<Round::Answers>& judged) {
            if (!judged.ok() && !MayPass(judged.status())) return End(judged.status());
            Forward(request, judged.ok() ? judged->now.revision : 0);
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
    std::shared_ptr<Round> round;
  };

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
