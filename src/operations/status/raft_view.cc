#include "src/operations/status/raft_view.h"

#include <algorithm>
#include <span>
#include <utility>

#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/cluster/member/store_handle.h"
#include "src/cluster/monitor/words.h"
#include "src/net/transport/notice.h"
#include "src/services/etcd/api/calls/message.h"
#include "src/services/frontend/status_calls.h"

namespace cairn::status {
namespace {

constexpr env::Duration kLogsPollInterval = env::milliseconds(10);
constexpr int kPollsBeforeClientPort = 10, kMostLogsPolls = 50;
constexpr size_t kMostLogRounds = 64;
constexpr char kSilentLog[] = "no answer";

std::string NameInLogs(const membership::Cluster& cluster, NodeId id) {
  const auto member = cluster.Find(id);
  return member && !member->name.empty() ? monitor::Printable(member->name) : log::Hex(id.value);
}

void DescribeLog(const raft::NodeStatus& node, const membership::Cluster& cluster,
                 cairnpb::Log* log) {
  constexpr const char* kRoles[] = {"follower", "pre-candidate", "candidate", "leader"};
  constexpr const char* kStates[] = {"probe", "replicate", "snapshot"};
  const auto name = std::bind_front(NameInLogs, std::cref(cluster));
  const bool learns = std::ranges::count(node.conf.learners, node.id) > 0;
  log->set_role(learns ? "learner" : kRoles[static_cast<size_t>(node.role)]);
  log->set_term(node.term.value);
  if (node.vote != kNobody) log->set_vote(name(node.vote));
  if (node.leader != kNobody) log->set_leader(name(node.leader));
  log->set_snapshot_index(node.log.base.index.value);
  log->set_snapshot_term(node.log.base.term.value);
  log->set_applied_index(node.applied_index.value);
  log->set_commit_index(node.commit_index.value);
  log->set_last_index(node.last_index.value);
  const std::span<const raft::TermRun> runs = node.log.runs;
  for (const raft::TermRun& run : runs.last(std::min(runs.size(), monitor::kLogColumns))) {
    cairnpb::Log::Run* const told = log->add_runs();
    told->set_first(run.first.value);
    told->set_term(run.term.value);
  }
  for (const NodeId id : node.conf.voters) log->add_voters(name(id));
  for (const NodeId id : node.conf.voters_outgoing) log->add_old_voters(name(id));
  for (auto* names : {log->mutable_voters(), log->mutable_old_voters()})
    std::sort(names->begin(), names->end());
  for (const raft::PeerStatus& peer : node.peers) {
    if (peer.id == node.id) continue;
    cairnpb::Log::Follower* const follower = log->add_followers();
    follower->set_name(name(peer.id));
    follower->set_match_index(peer.match.value);
    follower->set_next_index(peer.next.value);
    follower->set_state(kStates[static_cast<size_t>(peer.state)]);
  }
}

// Null unless the member was asked, and has not answered.
cairnpb::Log* AwaitedLog(cairnpb::Logs& logs, NodeId member) {
  for (cairnpb::Log& each : *logs.mutable_members()) {
    if (each.id() == log::Hex(member.value) && each.error() == kSilentLog) return &each;
  }
  return nullptr;
}

}  // namespace

// Numbers begin with the time, so that an answer to an earlier process fits no round.
RaftView::RaftView(env::Env env, member::HostView& host)
    : env_(env), host_(host), last_number_(env.executor.UnixNanos()) {
  host.SetFrameHandler(transport::kLogNotice, transport::kLogNotice,
                       [this](NodeId from, uint8_t, const SharedBytes& payload) {
                         cairnpb::LogNotice notice;
                         if (etcd::Parse(payload.view(), &notice)) OnNotice(from, notice);
                       });
}

RaftView::~RaftView() {
  host_.SetFrameHandler(transport::kLogNotice, transport::kLogNotice, nullptr);
}

void RaftView::Gather(const cairnpb::LogsRequest& request, Done done) {
  const placement::StoreRecord* const store = host_.stores().Find(request.store());
  if (store == nullptr && !request.store().empty() && request.store() != placement::kDefaultStore) {
    return done(Status(StatusCode::kNotFound, "there is no store " + Quoted(request.store()) +
                                                  "; `cairn store ls` lists them"));
  }
  if (rounds_.size() >= kMostLogRounds)
    return done(Status(StatusCode::kUnavailable, "too many clients ask for the logs; try again"));
  cairnpb::LogNotice question;
  question.set_round(++last_number_);
  question.set_group((store != nullptr ? store->group : kFirstGroup).value);
  const membership::Cluster& cluster = host_.group().cluster();
  cairnpb::Logs& logs = rounds_[question.round()];
  logs.set_cluster_id(log::Hex(cluster.id().value));
  logs.set_store(store != nullptr ? store->name : std::string(placement::kDefaultStore));
  for (const membership::Member& member : cluster.Members()) {
    if (member.is_witness || (store != nullptr && !store->HasCopyOn(member.id))) continue;
    if (request.own() && member.id != host_.self()) continue;
    cairnpb::Log* const awaited = logs.add_members();
    awaited->set_id(log::Hex(member.id.value));
    awaited->set_name(NameInLogs(cluster, member.id));
    awaited->set_error(kSilentLog);
    Send(member.id, question);
  }
  routines_.Start(question.round(), Collect(question.round(), std::move(done)));
}

env::Routine<> RaftView::Collect(uint64_t round, Done done) {
  cairnpb::Logs& logs = rounds_.at(round);
  std::list<client::Client> clients;
  const auto silent = [](const cairnpb::Log& each) { return each.error() == kSilentLog; };
  for (int polls = 0; polls < kMostLogsPolls; ++polls) {
    if (std::none_of(logs.members().begin(), logs.members().end(), silent)) break;
    if (polls == kPollsBeforeClientPort) AskAsClient(logs, clients);
    co_await env::Sleep(host_.executor(), kLogsPollInterval);
  }
  monitor::AlignLogs(&logs);
  done(logs);
  rounds_.erase(round);
}

// A member that is cut off from its peers may still serve clients. This one has no login there.
void RaftView::AskAsClient(cairnpb::Logs& logs, std::list<client::Client>& clients) {
  if (host_.group().directory().enabled()) return;
  if (dialer_ == nullptr) {
    auto dialer = client::Dialer::Create(env_, {});
    if (!dialer.ok()) return;
    dialer_ = *std::move(dialer);
  }
  cairnpb::LogsRequest request;
  request.set_store(logs.store());
  request.set_own(true);
  for (const membership::Member& member : host_.cluster().members) {
    if (member.id == host_.self() || AwaitedLog(logs, member.id) == nullptr) continue;
    for (const std::string& text : member.client_urls) {
      const Result<membership::Url> url = membership::ParseUrl(text);
      if (!url.ok() || url->scheme != membership::Scheme::kHttp) continue;
      clients.emplace_back(*dialer_, *url);
      clients.back().Call(frontend::kLogsCall.path, request.SerializeAsString(),
                          [&logs](const Result<std::string>& answer) {
                            cairnpb::Logs own;
                            if (answer.ok() && own.ParseFromString(*answer))
                              monitor::MergeLogs(own, &logs);
                          });
    }
  }
}

env::Routine<> RaftView::Describe(NodeId asker, cairnpb::LogNotice notice) {
  const env::Future<Result<raft::NodeStatus>> status;
  member::StoreHandle(host_, GroupId(notice.group()))
      .Post<raft::NodeStatus>(
          host_.executor().Now() + kMostLogsPolls * kLogsPollInterval,
          [](member::StoreCopy& copy, const auto& back) { back(copy.replica().status()); },
          status.Setter());
  const Result<raft::NodeStatus> node = co_await status;
  if (node.ok()) {
    DescribeLog(*node, host_.group().cluster(), notice.mutable_log());
  } else {
    notice.mutable_log()->set_error("its copy is not open");
  }
  Send(asker, notice);
}

void RaftView::Send(NodeId to, const cairnpb::LogNotice& notice) {
  if (to == host_.self()) return OnNotice(to, notice);
  host_.sender().Send(to, transport::Channel::kControl,
                      {transport::kLogNotice, notice.SerializeAsString(), {}});
}

void RaftView::OnNotice(NodeId from, const cairnpb::LogNotice& notice) {
  if (!notice.has_log()) return routines_.Start(++last_number_, Describe(from, notice));
  const auto round = rounds_.find(notice.round());
  cairnpb::Log* const awaited = round != rounds_.end() ? AwaitedLog(round->second, from) : nullptr;
  if (awaited == nullptr) return;
  awaited->clear_error();
  awaited->MergeFrom(notice.log());
}

}  // namespace cairn::status
