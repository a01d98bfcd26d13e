#include "src/services/zookeeper/api/pipeline.h"

#include <algorithm>
#include <utility>

#include "src/base/mutation.h"
#include "src/cluster/background/report.h"
#include "src/replication/replica/replica.h"
#include "src/services/frontend/strangers.h"
#include "src/services/zookeeper/api/request_audit.h"
#include "src/services/zookeeper/api/sasl_super.h"
#include "src/services/zookeeper/machine/requests_job.h"
#include "src/services/zookeeper/tree/acl.h"
#include "src/services/zookeeper/tree/path.h"
#include "src/store/auth/login/login.h"
#include "src/store/auth/rights.h"

namespace cairn::zookeeper {
namespace {

constexpr size_t kRequestsInATurn = 128;
// A command takes no further request once it has reached one of these.
constexpr size_t kCommandRequests = 512, kCommandBytes = 512 << 10;
constexpr size_t kLimitedCommandRequests = 16;
// kazoo reports a timeout instead if the refusal comes before its start() has returned.
constexpr env::Duration kWrongPasswordPause = env::milliseconds(250);
// Time for a person to type `addauth`. A stranger must not keep ephemeral nodes for ever.
constexpr env::Duration kLoginTimeout = env::seconds(30), kOwnersLoginTimeout = env::seconds(3);

bool HasSuperUsers(const Options& options) {
  return !options.super_digest.empty() || !options.super_subject.empty() ||
         !options.super_sasl_users.empty();
}

}  // namespace

Pipeline::Pipeline(Service& service, Connection& connection)
    : SlicedWork(service.slices),
      service_(service),
      connection_(connection),
      authentication_(service.options, connection.host(), connection.stream().PeerSubject()),
      session_(service, connection),
      watches_(service.watches, *this),
      fresh_frames_(connection.inbox().received()) {}

ReadContext Pipeline::context() {
  return {service_.copy.machine,    service_.reader, service_.children, watches_,
          authentication_.caller(), session()};
}

size_t Pipeline::bytes() const {
  return watches_.bytes() + answer_.body.capacity() + answer_.events.capacity() +
         held_events_.capacity() + (long_read_ ? long_read_->bytes() : 0);
}

template <class... Args, class Then>
auto Pipeline::Await(Then then) {
  head_ = Head::kWaiting;
  return [this, then, alive = weak_from_this()](const Args&... args) {
    if (alive.expired() || !connection_.open()) return;
    head_ = Head::kNew;
    then(args...);
    Work();
  };
}

void Pipeline::OnHeard() {
  if (!rights().closed()) frontend::Strangers::Note(kStoreName, connection_.peer(), certificate_);
  session_.OnHeard();
  Work();
}

void Pipeline::OnTick() {
  session_.OnTick();
  if (!connection_.open() || !ReviewUser()) return;
  if (!pass_.watched()) {
    ownership_.reset();
  } else if (!ownership_) {
    ownership_.emplace(*service_.options.meter, traffic::Spelled(traffic::Service::kZooKeeper, ""),
                       session(),
                       traffic::ClientName(authentication_.caller().user.name, connection_.peer()));
  }
  if (!connection_.inbox().empty() || !service_.sound()) Work();
}

void Pipeline::Work() {
  if (!connection_.open() || !session_.established()) return;
  if (!service_.sound()) return connection_.Finish();
  if (!ReviewUser()) return;
  Inbox& inbox = connection_.inbox();
  for (size_t pings = inbox.TakePings(); pings > 0; --pings) {
    WriteReply(JuteWriter(&connection_.output()), {kPingXid, connection_.facts().last_zxid});
    connection_.CountUnasked();
  }
  for (size_t served = 0; head_ != Head::kWaiting && connection_.open(); ++served) {
    if (service_.draining) return connection_.Finish();
    if (inbox.empty() || connection_.congested()) break;
    if (served == kRequestsInATurn) {
      connection_.WorkLater();
      break;
    }
    if (!Serve(ReadRequest(inbox.front()))) break;  // the next tick tries again
  }
  if (MUTATION("zk-event-after-reply") && long_read_ == nullptr) ReleaseEvents();
  connection_.Send();
}

bool Pipeline::Serve(const Request& request) {
  const bool logs_in = request.op == Op::kAuth || request.op == Op::kSasl;
  // Silence proves nothing. A login may be on its way, and that client still relies on its locks.
  if (!logs_in && login_due_ != env::Time::Never() && service_.executor.Now() >= login_due_) {
    EndSession();
    return false;
  }
  if (request.op == Op::kPing) {  // answered when it arrived
    connection_.inbox().Pop(1);
    return true;
  }
  if (pass_.counts() && !MayBegin(request)) return true;
  connection_.facts().last_op = request.op;
  connection_.facts().last_xid = request.xid;
  if (logs_in) {
    Authenticate(request);
  } else if (authentication_.lacks_required_login() && request.op != Op::kCloseSession) {
    Refuse(Error::kSaslRequired);
  } else if (IsStranger() && request.op != Op::kCloseSession) {
    answer_.error = Error::kNoAuth;
    Reply(connection_.facts().last_zxid);
  } else if (NeedsRound(request.op)) {
    AwaitRound();
  } else if (IsWrite(request.op)) {
    return ProposeWrites();
  } else if (IsRead(request.op)) {
    return Read(request);
  } else if (request.op == Op::kReconfig) {
    Reconfigure(request);
  } else if (request.op == Op::kWhoAmI) {
    authentication_.Describe(JuteWriter(&answer_.body));
    Reply(service_.copy.machine.zxid());
  } else {
    Refuse(Error::kUnimplemented);
  }
  return true;
}

bool Pipeline::MayBegin(const Request& request) {
  const uint64_t number = connection_.inbox().popped() + 1;
  if (std::exchange(paid_frames_, number) == number) return true;
  pass_.SetUser(authentication_.caller().user.name);
  // Clients hold a lock with an ephemeral node, and release it by deleting that.
  const bool releases =
      request.op == Op::kCloseSession ||
      (request.op == Op::kDelete && !service_.copy.machine.lessor().Keys(session(), 1).empty());
  if (releases) {
    pass_.Pay({.requests = 1});
  } else if (!pass_.MayGo({.requests = 1})) {
    pass_.Then(Await<>([] {}));
    return false;
  }
  return true;
}

// Only the first request of a command has waited for its user's limit, and a release has not.
size_t Pipeline::MostWritesOfCommand() const {
  if (!pass_.counts() || !pass_.limited()) return kCommandRequests;
  return ReadRequest(connection_.inbox().front()).op == Op::kDelete ? 1 : kLimitedCommandRequests;
}

void Pipeline::Report(std::string_view replies) {
  AuditReplies(connection_, authentication_.caller(), replies);
  if (!pass_.counts()) return;
  pass_.SetUser(authentication_.caller().user.name);
  MeterReplies(connection_, pass_, service_.executor.NowExact(), replies);
}

void Pipeline::Reply(int64_t zxid) {
  const int32_t xid = ReadRequest(connection_.inbox().front()).xid;
  const size_t begin = connection_.output().size();
  WriteReply(JuteWriter(&connection_.output()),
             {xid, zxid, std::exchange(answer_.error, Error::kOk)}, answer_.body);
  Report(std::string_view(connection_.output()).substr(begin));
  Recycle(answer_.body);
  if (zxid != 0) connection_.facts().last_zxid = zxid;
  connection_.Answered(1);
  head_ = Head::kNew;
}

void Pipeline::Refuse(Error error) {
  answer_.error = error;
  Reply(/*zxid=*/0);
  connection_.Finish();
}

// ---- Writes ----

bool Pipeline::ProposeWrites() {
  const std::string_view frames = connection_.inbox().frames();
  size_t size = 0;
  writing_ = 0;
  closing_ = false;
  replica::Replica& replica = service_.copy.replica;
  const bool full = replica.DisksAreFull();
  const size_t most = borrows_ids() ? 1 : MostWritesOfCommand();
  for (JuteReader r(frames); !closing_ && writing_ < most && size < kCommandBytes;) {
    const Request request = ReadRequest(r.String());
    if (!r.ok() || !IsWrite(request.op) || (full && AddsData(request))) break;
    closing_ = request.op == Op::kCloseSession;
    size = frames.size() - r.rest().size();
    ++writing_;
  }
  if (writing_ == 0) {
    answer_.error = Error::kSystemError;  // ZooKeeper has no code for a full disk
    Reply(service_.copy.machine.zxid());
    return true;
  }
  // A client that has left may have gone on elsewhere. But some leave right behind their close.
  if (!closing_ && connection_.stream().PeerHasClosed()) {
    connection_.Close();
    return false;
  }
  if (!replica.HasRoomFor(size)) return false;
  if (closing_) session_.ExpectEnd();

  RequestsCommand& command = service_.requests;
  command.session = session_.id();
  command.owner = session_.owner();
  command.time_ms = service_.copy.clock.NowMs();
  command.ttl_nodes = service_.options.ttl_nodes;
  command.enforce_quota = service_.options.enforce_quota;
  command.only_super_imports = HasSuperUsers(service_.options);
  command.caller = authentication_.caller();
  command.frames = frames.substr(0, size);
  std::string rewritten;
  if (borrows_ids()) {
    rewritten = LendSaslIds(connection_.inbox().front(), service_.reader, &command.caller);
    command.frames = rewritten;
  }
  Encode(command, &service_.command);
  fresh_frames_ = connection_.inbox().received();
  replica.Propose(service_.command, session_.Deadline(),
                  Await<Result<std::string>>([this](const auto& replies) { OnWritten(replies); }));
  return true;
}

// This runs right after the entry, so its events are in the output, and no later ones.
void Pipeline::OnWritten(const Result<std::string>& replies) {
  if (!replies.ok()) return connection_.Fail();
  Report(*replies);
  connection_.output().append(*replies);
  connection_.facts().last_zxid = service_.copy.machine.zxid();
  size_t answered = 0;  // the others go into the next command
  for (JuteReader r(*replies); !r.rest().empty(); r.String()) ++answered;
  connection_.Answered(answered);
  if (closing_ && answered == writing_) connection_.Finish();
}

// ---- Reads ----

bool Pipeline::NeedsRound(Op op) const {
  if (connection_.inbox().popped() < fresh_frames_) return false;
  if (IsWrite(op)) return borrows_ids();
  if (op == Op::kSync || op == Op::kReconfig) return true;
  return service_.options.linearizable_reads && !MUTATION("zk-read-without-leader");
}

void Pipeline::AwaitRound() {
  fresh_frames_ = connection_.inbox().received();
  service_.copy.replica.ReadIndex(session_.Deadline(), Await<Status>([this](const Status& status) {
                                    if (!status.ok()) connection_.Fail();
                                  }));
}

bool Pipeline::Read(const Request& request) {
  const Machine& machine = service_.copy.machine;
  // Clients restore their watches relative to the last zxid in a reply, and in several pieces. It
  // must not move between them, or a second loss of the connection would lose events.
  const bool restores = request.op == Op::kSetWatches || request.op == Op::kSetWatches2;
  read_zxid_ = restores ? connection_.facts().last_zxid : machine.zxid();
  ReadTerms terms{.may_wait = head_ == Head::kFetched};
  if (!connection_.MaybeTakeRoomForReply()) terms.max_data_bytes = Connection::kSmallBytes;
  ReadProgress progress = BeginRead(context(), request, terms, answer_);
  if (progress.too_large) {
    connection_.AwaitRoomForReply();
    return false;
  }
  if (progress.on_disk) {
    answer_ = {};
    const auto fetched = [this] { head_ = Head::kFetched; };
    if (!machine.store().Fetch(service_.reader.key(), Await<>(fetched))) fetched();
  } else if (progress.rest != nullptr) {
    head_ = Head::kWaiting;
    long_read_ = std::move(progress.rest);
    connection_.ReserveForReply(progress.expected_bytes);
    Begin();
  } else {
    EndRead();
  }
  return true;
}

bool Pipeline::RunSlice() {
  if (!connection_.open()) return false;
  const bool more = long_read_->Step(answer_) && answer_.failure.ok();
  if (!more) {
    long_read_.reset();
    connection_.ReserveForReply(0);
    connection_.output().append(std::exchange(answer_.events, {}));
    EndRead();
    ReleaseEvents();
    if (!connection_.inbox().empty() || service_.draining) connection_.WorkLater();
  }
  connection_.Send();
  return more;
}

void Pipeline::EndRead() {
  if (answer_.failure.ok()) return Reply(read_zxid_);
  if (answer_.failure.reason() == Reason::kCompacted) return connection_.Close();
  connection_.Fail();
  service_.copy.read_failed(answer_.failure);
}

void Pipeline::OnEvent(const Change& change) {
  if (!connection_.open() || !context().Allows(change.acl) ||
      !rights().MayRead(authentication_.caller(), change.path))
    return;
  const bool hold =
      long_read_ != nullptr || (head_ == Head::kWaiting && MUTATION("zk-event-after-reply"));
  WriteEvent(JuteWriter(hold ? &held_events_ : &connection_.output()), change.type, change.zxid,
             change.path);
  connection_.CountUnasked();
  connection_.Send();
}

void Pipeline::ReleaseEvents() { connection_.output().append(std::exchange(held_events_, {})); }

// ---- The rest ----

void Pipeline::Authenticate(const Request& request) {
  JuteReader r(request.body);
  if (request.op == Op::kAuth) {
    r.Int();
    const std::string_view scheme = r.String(), credentials = r.String();
    if (!r.ok() || !authentication_.AddAuth(scheme, credentials)) return Refuse(Error::kAuthFailed);
    if (scheme == "digest" && rights().closed() && service_.copy.login) return LogIn(credentials);
  } else if (!authentication_.StepSasl(r.String(), service_.executor, JuteWriter(&answer_.body))) {
    const bool required = service_.options.require_sasl ||
                          std::ranges::count(service_.options.required_schemes, "sasl") > 0;
    const Error error = required ? Error::kSaslRequired : Error::kAuthFailed;
    service_.executor.Schedule(service_.executor.Now() + kWrongPasswordPause,
                               Await<>([this, error] { Refuse(error); }));
    return;
  }
  FindUser();
  Reply(/*zxid=*/0);
}

// Any other name and password are an id for ACLs, and so no error.
void Pipeline::LogIn(std::string_view credentials) {
  const size_t colon = std::min(credentials.find(':'), credentials.size());
  const auto checked = Await<Result<auth::Caller>>([this](const Result<auth::Caller>& user) {
    if (user.status().code() == StatusCode::kUnavailable) return connection_.Close();
    if (user.ok())
      authentication_.SetUser({user->name.substr(auth::kOfCluster.size()), user->since});
    FindUser();
    if (IsStranger())
      AuditRequest(connection_, authentication_.caller(), {.op = Op::kAuth}, Error::kAuthFailed);
    Reply(/*zxid=*/0);
  });
  service_.copy.login->CheckPassword(
      auth::ClusterUser(credentials.substr(0, colon)),
      credentials.substr(std::min(colon + 1, credentials.size())),
      [checked, &executor = service_.executor](Result<auth::Caller> result) {
        executor.Post([checked, user = std::move(result)] { checked(user); });
      });
}

void Pipeline::FindUser() {
  authentication_.SetUser(rights().closed() ? authentication_.ProvenUser(
                                                  rights(), connection_.stream().PeerCommonName())
                                            : auth::Caller());
  if (!IsStranger()) {
    login_due_ = env::Time::Never();
    return;
  }
  const bool owner = !service_.copy.machine.lessor().Keys(session(), 1).empty();
  login_due_ =
      std::min(login_due_, service_.executor.Now() + (owner ? kOwnersLoginTimeout : kLoginTimeout));
}

bool Pipeline::ReviewUser() {
  if (std::exchange(users_seen_, rights().generation()) == rights().generation()) return true;
  if (std::exchange(served_open_, !rights().closed()) && rights().closed()) {
    connection_.Close();  // the client comes again, and repeats its password
  } else if (!authentication_.caller().user.name.empty() && IsStranger()) {
    EndSession();
  } else {
    FindUser();
    // Its password may be that of a user by now.
    const std::vector<Identity>& ids = authentication_.caller().identities;
    if (IsStranger() && std::ranges::count(ids, "digest", &Identity::scheme) > 0)
      connection_.Close();
  }
  return connection_.open();
}

// Its locks become free, and its program learns that the session has expired.
void Pipeline::EndSession() {
  std::string frame, command;
  JuteWriter w(&frame);
  const size_t begin = w.BeginFrame();
  w.Int(0);  // the xid
  w.Int(static_cast<int32_t>(Op::kCloseSession));
  w.EndFrame(begin);
  Encode(RequestsCommand{.session = session(), .owner = session_.owner(), .frames = frame},
         &command);
  service_.copy.replica.Propose(command, session_.Deadline(),
                                background::LogFailure("end a session", std::string(kStoreName)));
  connection_.Close();
}

// This runs a second time after the change, to read the new text.
void Pipeline::Reconfigure(const Request& request) {
  JuteWriter w(&answer_.body);
  Node node;
  bool allowed = false;
  const auto found = service_.reader.Read(kConfigPath, {}, &node, [&](const NodeRecord& record) {
    allowed = Permits(record.acl, authentication_.caller(), kMayWrite) &&
              rights().MayAdminister(authentication_.caller());
    w.Buffer(record.data);
  });
  Write(w, node.ToStat());
  read_zxid_ = service_.copy.machine.zxid();
  if (found == Reader::Found::kFailed) answer_.failure = service_.reader.failure();
  if (head_ == Head::kReconfigured || !answer_.failure.ok()) return EndRead();

  ReconfigPlan plan;
  Error& error = answer_.error;
  error = service_.options.reconfig
              ? PlanReconfig(request.body, service_.copy.machine.ensemble(), &plan)
              : Error::kReconfigDisabled;
  if (error == Error::kOk && !allowed) error = Error::kNoAuth;
  if (error == Error::kOk && service_.reconfig.running()) error = Error::kReconfigInProgress;
  if (error != Error::kOk || plan.empty()) return EndRead();
  answer_.body.clear();
  service_.reconfig.Run(std::move(plan), Await<Error>([this](Error outcome) {
                          if (outcome == Error::kConnectionLoss) return connection_.Close();
                          answer_.error = outcome;
                          head_ = Head::kReconfigured;
                        }));
}

}  // namespace cairn::zookeeper
