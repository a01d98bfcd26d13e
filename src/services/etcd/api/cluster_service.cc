#include "src/services/etcd/api/cluster_service.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "proto/etcd/rpc.pb.h"
#include "src/cluster/membership/url.h"
#include "src/services/etcd/api/calls/message.h"
#include "src/services/etcd/api/calls/propose.h"
#include "src/services/etcd/state/appliers/membership_applier.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/etcd/metadata.h"

namespace cairn::etcd {
namespace {

constexpr env::Duration kBetweenProposals = env::milliseconds(100);
// The last answer needs time to reach the client, which should learn the reason.
constexpr env::Duration kLastProposalBefore = env::milliseconds(500);

bool ListIsLinearizable(std::string_view message) {
  etcdserverpb::MemberListRequest request;
  return Parse(message, &request) && request.linearizable();
}

// Sorted and without duplicates, because member ids are computed from the URLs.
template <class Urls>
Result<std::vector<std::string>> ReadUrls(const Urls& texts) {
  std::vector<std::string> urls;
  for (const std::string& text : texts) {
    const auto url = membership::ParseUrl(text);
    if (!url.ok()) return EtcdError(Reason::kBadPeerUrls);
    urls.push_back(url->text);
  }
  std::ranges::sort(urls);
  if (urls.empty() || std::ranges::adjacent_find(urls) != urls.end())
    return EtcdError(Reason::kBadPeerUrls);
  return urls;
}

}  // namespace

ClusterService::ClusterService(Methods& methods, const Callers& callers, env::Executor& executor,
                               replica::Replica& replica, const membership::Cluster& cluster,
                               const ThisMember& member, Copies copies)
    : methods_(methods),
      callers_(callers),
      executor_(executor),
      replica_(replica),
      cluster_(cluster),
      member_(member),
      copies_(std::move(copies)) {
  methods.HandleWithLeader("/etcdserverpb.Cluster/MemberAdd", this, &ClusterService::MemberAdd);
  methods.HandleWithLeader("/etcdserverpb.Cluster/MemberRemove", this,
                           &ClusterService::MemberRemove);
  methods.HandleWithLeader("/etcdserverpb.Cluster/MemberUpdate", this,
                           &ClusterService::MemberUpdate);
  methods.HandleWithLeader("/etcdserverpb.Cluster/MemberPromote", this,
                           &ClusterService::MemberPromote);
  methods.HandleUnary("/etcdserverpb.Cluster/MemberList", this, &ClusterService::MemberList,
                      Methods::Needs::kReady, ListIsLinearizable);
}

void ClusterService::MemberAdd(const http::CallInfo& info, std::string_view message,
                               http::UnaryCall call) {
  etcdserverpb::MemberAddRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  const auto urls = ReadUrls(request.peerurls());
  if (!urls.ok()) return call.Fail(urls.status());
  constexpr int64_t kNanosPerSecond = 1'000'000'000;
  const int64_t now = executor_.UnixNanos() / kNanosPerSecond;
  etcdserverpb::Member member;
  member.set_id(membership::MemberId(*urls, "", now).value);
  for (const std::string& url : *urls) member.add_peerurls(url);
  member.set_islearner(request.islearner());
  Change(info, command::Kind::kMemberAdd, member.SerializeAsString(), std::move(call));
}

void ClusterService::Change(const http::CallInfo& info, command::Kind kind,
                            std::string_view message, http::UnaryCall call) {
  if (copies_) {
    return call.Fail({StatusCode::kPermissionDenied,
                      "cairn: members can only be changed through the default store; `cairn store "
                      "move` gives this store other members"});
  }
  const Result<CallerPtr> caller = callers_.Of(info);
  if (!caller.ok()) return call.Fail(caller.status());
  if (!info.metadata[kFence].empty()) {
    return call.Fail(
        {StatusCode::kInvalidArgument, "cairn: a change of the members cannot have a cairn-fence"});
  }
  methods_.AfterCatchUp(
      info, message, std::move(call),
      [this, kind, caller = *caller, deadline = methods_.Deadline(info)](std::string_view bytes,
                                                                         http::UnaryCall& held) {
        if (Status s = callers_.MayAdminister(caller); !s.ok()) return held.Fail(s);
        // New addresses do not change the Raft configuration.
        if (kind == command::Kind::kMemberUpdate) {
          return Propose(methods_.proposer(), kind, {.caller = caller}, deadline, bytes, held);
        }
        std::string command;
        command::Encode(kind, bytes, &command);
        changes_.Start(++last_change_, ProposeWithRetries(std::move(command), deadline, held));
      });
}

env::Routine<> ClusterService::ProposeWithRetries(std::string command, env::Time deadline,
                                                  http::UnaryCall call) {
  do {
    const env::Future<Result<std::string>> proposed;
    replica_.ProposeConfChange(command, deadline, proposed.Setter());
    Result<std::string> reply = co_await proposed;
    if (reply.ok()) co_return call.ReplyToWrite(*std::move(reply));
    // If another member leads, only the text of its refusal arrives.
    const Status error = ToEtcdError(reply.status());
    const bool may_pass =
        IsEtcdError(error, Reason::kUnhealthy) || IsEtcdError(error, Reason::kLearnerNotReady);
    if (!may_pass || executor_.Now() + kBetweenProposals + kLastProposalBefore > deadline)
      co_return call.Fail(error);
    co_await env::Sleep(executor_, kBetweenProposals);
  } while (!call.cancelled());
}

void ClusterService::MemberRemove(const http::CallInfo& info, std::string_view message,
                                  http::UnaryCall call) {
  etcdserverpb::MemberRemoveRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  Change(info, command::Kind::kMemberRemove, message, std::move(call));
}

void ClusterService::MemberUpdate(const http::CallInfo& info, std::string_view message,
                                  http::UnaryCall call) {
  etcdserverpb::MemberUpdateRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  const auto urls = ReadUrls(request.peerurls());
  if (!urls.ok()) return call.Fail(urls.status());
  Change(info, command::Kind::kMemberUpdate, message, std::move(call));
}

void ClusterService::MemberPromote(const http::CallInfo& info, std::string_view message,
                                   http::UnaryCall call) {
  etcdserverpb::MemberPromoteRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  Change(info, command::Kind::kMemberPromote, message, std::move(call));
}

void ClusterService::MemberList(const http::CallInfo& info, std::string_view message,
                                http::UnaryCall call) {
  etcdserverpb::MemberListRequest request;
  if (!Parse(message, &request)) return call.Fail(MalformedRequest());
  const Result<CallerPtr> caller = callers_.Of(info);
  if (!caller.ok()) return call.Fail(caller.status());
  // This member may not know yet who calls. Without a leader, nobody can tell it more.
  if (!request.linearizable() && (callers_.IsSomebody(*caller).ok() || !member_.has_leader())) {
    return AnswerMemberList(*caller, call);
  }
  replica_.ReadIndex(methods_.Deadline(info),
                     [this, caller = *caller, call](const Status& status) mutable {
                       if (call.cancelled()) return;
                       if (!status.ok()) return call.Fail(ToEtcdError(status));
                       AnswerMemberList(caller, call);
                     });
}

void ClusterService::AnswerMemberList(const CallerPtr& caller, http::UnaryCall& call) {
  if (Status s = callers_.IsSomebody(caller); !s.ok()) return call.Fail(s);
  etcdserverpb::MemberListResponse response;
  FillHeader(member_.header(), response.mutable_header());
  for (const membership::Member& member : copies_ ? copies_() : cluster_.Members()) {
    *response.add_members() = ToProto(member);
  }
  call.Reply(response.SerializeAsString());
}

}  // namespace cairn::etcd
