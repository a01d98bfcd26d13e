#include "src/operations/imports/etcd/source.h"

#include <optional>
#include <utility>

#include "proto/etcd/rpc.pb.h"
#include "src/base/log.h"
#include "src/base/proto.h"
#include "src/base/retry.h"
#include "src/operations/imports/etcd/await.h"
#include "src/operations/imports/etcd/final_state.h"
#include "src/operations/imports/etcd/freeze.h"
#include "src/services/frontend/client/client.h"

namespace cairn::etcd::migration {
namespace {

constexpr char kMemberListMethod[] = "/etcdserverpb.Cluster/MemberList";
// A snapshot that brings nothing for this long counts as broken.
constexpr env::Duration kLongestSilence = env::seconds(60);
constexpr env::Duration kBetweenSources = env::seconds(1);

Status Malformed() { return {StatusCode::kInternal, "its answer is malformed"}; }

// Empty if the message has no such field.
std::string_view Field(std::string_view message, uint32_t number) {
  for (ProtoReader reader(message); reader.Next();) {
    if (reader.key() == ProtoKey(number, ProtoType::kBytes)) return reader.bytes();
  }
  return {};
}

}  // namespace

Result<Source> Source::Find(env::posix::Loop& loop, client::Dialer& dialer) {
  Source source(loop, dialer);
  const auto endpoints = source.ChooseMember();
  if (!endpoints.ok()) return endpoints.status();
  Status reached;
  EndpointErrors errors;
  for (size_t i = 0; i < endpoints->size(); ++i) {
    source.endpoint_ = (*endpoints)[i];
    const Result<std::string> answer = source.Call(kMemberListMethod);
    reached = answer.ok() ? source.CheckSender(*answer) : answer.status();
    if (!reached.ok()) {
      errors.Note(i, source.Explain(reached));
      continue;
    }
    if (Status s = source.CheckFit(); !s.ok()) return source.Explain(s);
    return source;
  }
  return Status(reached.code(), "etcd's member " + log::Hex(source.member_) +
                                    " is needed; start it, or add its address to --from (" +
                                    errors.Text() + ")");
}

Result<std::vector<membership::Url>> Source::ChooseMember() {
  std::vector<membership::Url> endpoints = dialer_->options().endpoints;
  Result<std::string> answer = Malformed();
  EndpointErrors errors;
  for (size_t i = 0; i < endpoints.size() && !answer.ok(); ++i) {
    endpoint_ = endpoints[i];
    answer = Call(kMemberListMethod);
    if (!answer.ok()) errors.Note(i, Explain(answer.status()));
  }
  if (!answer.ok()) return Status(answer.status().code(), errors.Text());
  etcdserverpb::MemberListResponse list;
  if (!list.ParseFromString(*answer)) return Explain(Malformed());
  const etcdserverpb::Member* lowest = nullptr;
  for (const etcdserverpb::Member& member : list.members()) {
    if (!member.islearner() && (lowest == nullptr || member.id() < lowest->id())) lowest = &member;
  }
  if (lowest == nullptr) return Explain(Malformed());
  cluster_ = list.header().cluster_id();
  member_ = lowest->id();
  for (const std::string& text : lowest->clienturls()) {
    // The password and the data must not lose the TLS that the operator has asked for.
    const auto url = membership::ParseUrl(text);
    if (url.ok() && (url->tls() || !endpoint_.tls())) endpoints.push_back(*url);
  }
  return endpoints;
}

Status Source::CheckFit() const {
  // Cairn takes over the addresses. A command that is repeated afterwards must not freeze it.
  client::Client client(*dialer_, endpoint_);
  const auto metrics =
      Await<Result<http::ClientAnswer>>(*loop_, [&](auto done) { client.Get("/metrics", done); });
  // Other errors are no sign of Cairn: an etcd may serve no HTTP on this port.
  if (metrics.status().code() == StatusCode::kDeadlineExceeded) return metrics.status();
  if (metrics.ok() && metrics->body.find("\ncairn_build_info") != std::string::npos) {
    return {StatusCode::kFailedPrecondition, "this is Cairn already, not etcd"};
  }
  if (const Status s = Call("/etcdserverpb.Auth/UserList").status(); !s.ok()) {
    return {s.code(),
            s.message() + "; etcd must have a leader, and --user or --cert the role root"};
  }
  const auto alarms = Alarms();
  return alarms.ok() ? CheckNotCorrupt(*alarms) : alarms.status();
}

Result<std::vector<alarm::Alarm>> Source::Alarms() const { return ParseAlarms(Call(kAlarmMethod)); }

Result<std::vector<alarm::Alarm>> ParseAlarms(const Result<std::string>& answer) {
  if (!answer.ok()) return answer.status();
  etcdserverpb::AlarmResponse response;
  if (!response.ParseFromString(*answer)) return Malformed();
  std::vector<alarm::Alarm> alarms;
  for (const etcdserverpb::AlarmMember& one : response.alarms()) {
    alarms.push_back({static_cast<alarm::Type>(one.alarm()), NodeId(one.memberid())});
  }
  return alarms;
}

Status Source::Freeze() const {
  client::Client client(*dialer_, endpoint_);  // no login may come between the alarms
  for (const alarm::Alarm& part : kFreeze) {
    etcdserverpb::AlarmRequest request;
    request.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
    request.set_memberid(part.member.value);
    request.set_alarm(static_cast<etcdserverpb::AlarmType>(part.type));
    const auto answer = Await<Result<std::string>>(
        *loop_, [&](auto done) { client.Call(kAlarmMethod, request.SerializeAsString(), done); });
    if (answer.ok()) continue;
    return {answer.status().code(), Explain(answer.status()).message() +
                                        "; etcd may refuse writes already, so repeat this command"};
  }
  return OkStatus();
}

Status Source::Download(env::File& to) const {
  const auto broken = [this](const Status& why) {
    return Status(StatusCode::kAborted, "the snapshot broke off: " + Explain(why).message());
  };
  loop_->RunTurn(env::Duration(0));
  env::Time heard = loop_->Now();
  uint64_t size = 0;
  std::optional<Status> end;
  client::Client client(*dialer_, endpoint_);
  client.Stream(
      "/etcdserverpb.Maintenance/Snapshot", "", client::Client::Requests::kClosed,
      [&](std::string_view message) {
        const std::string_view blob =
            Field(message, etcdserverpb::SnapshotResponse::kBlobFieldNumber);
        if (Status s = to.WriteAt(size, blob); !s.ok()) end = s;
        size += blob.size();
        heard = loop_->NowExact();
      },
      [&](const Status& status) {
        if (!end) end = status.ok() ? status : broken(status);
      });
  while (!end && loop_->Now() < heard + kLongestSilence) loop_->RunTurn(env::seconds(1));
  return end.value_or(broken({StatusCode::kDeadlineExceeded, "it has stopped sending"}));
}

Result<restore::BackupFile> Source::TakeSnapshot(std::unique_ptr<env::File> scratch) const {
  if (Status s = Download(*scratch); !s.ok()) return s;
  auto snapshot =
      restore::BackupFile::Read(std::move(scratch), endpoint_.text, /*check_hash=*/true);
  if (!snapshot.ok()) return snapshot;
  const Result<bool> known = KnowsMember(snapshot->database(), member_);
  if (!known.ok()) return known.status();
  if (!*known) return Status(StatusCode::kAborted, "another cluster has sent the snapshot");
  return snapshot;
}

Status Source::CheckSender(std::string_view answer) const {
  etcdserverpb::ResponseHeader header;
  if (!header.ParseFromString(std::string(Field(answer, 1)))) return Malformed();
  if (header.cluster_id() == cluster_ && header.member_id() == member_) return OkStatus();
  return {StatusCode::kUnavailable, "another server answers there"};
}

Status Source::Explain(const Status& why) const {
  return {why.code(), why.reason(), endpoint_.text + ": " + why.message()};
}

Result<std::string> Source::Call(const char* path) const {
  client::Client client(*dialer_, endpoint_);
  return Await<Result<std::string>>(*loop_, [&](auto done) { client.Call(path, "", done); });
}

Status GaveUp(const Status& why) {
  return {StatusCode::kUnavailable, "etcd has been out of reach for longer than --timeout: " +
                                        why.message() + "; start it, and run this command again"};
}

Status WithSource(env::posix::Loop& loop, client::Dialer& dialer, env::Duration timeout,
                  absl::FunctionRef<void(const std::string&)> say,
                  absl::FunctionRef<Status(const Source&)> attempt) {
  Result<Source> source = Source::Find(loop, dialer);
  if (!source.ok()) return source.status();  // more likely a wrong flag than a failure
  for (env::Time reached;;) {
    if (source.ok()) {
      Status outcome = attempt(*source);
      if (outcome.code() != StatusCode::kAborted) return outcome;
      say("beginning again: " + outcome.message());
      reached = loop.NowExact();
    } else if (loop.NowExact() > reached + timeout) {
      return GaveUp(source.status());
    } else {
      say("waiting: " + source.status().message());
    }
    RunFor(loop, kBetweenSources);
    source = Source::Find(loop, dialer);
  }
}

}  // namespace cairn::etcd::migration
