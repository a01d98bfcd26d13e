#include "src/operations/trust/keeper.h"

#include "src/base/log.h"
#include "src/cluster/monitor/words.h"
#include "src/net/http/client/client.h"
#include "src/net/tls/network.h"
#include "src/operations/trust/authority_calls.h"

namespace cairn::pki {
namespace {

constexpr env::Duration kBetweenRounds = env::milliseconds(500);
// TLS has read changed files after 2 s.
constexpr env::Duration kUntilInUse = env::milliseconds(2200);
// Somebody may have changed keys or CAs by hand.
constexpr env::Duration kBetweenInspections = env::seconds(30);
// A script may add the removed member's successor right away.
constexpr env::Duration kBeforeUnasked = env::seconds(5);
constexpr env::Duration kBetweenQuestions = env::seconds(2);
constexpr env::Duration kQuestionTimeout = env::seconds(3);

struct Trouble {
  const char* code;
  const char* headline;
  const char* page;
};
constexpr Trouble kExposed{"ca_keys_exposed", "a removed machine has the keys of the CAs",
                           "docs/operating/certificates.md#removed-machines"};
constexpr Trouble kUnrecorded{"keys_unrecorded", "the cluster admits keys that it has not recorded",
                              "docs/operating/certificates.md#certificates-made-by-hand"};
constexpr Trouble kReplacing{"ca_replacing", "the CAs are being replaced",
                             "docs/operating/certificates.md#replacing-the-cas"};
constexpr Trouble kBehind{"trust_behind", "a member cannot update its CAs or revoked keys",
                          "docs/operating/certificates.md#machines-that-are-off"};

cairnpb::Problem ProblemOf(const Trouble& trouble, const std::string& what,
                           const std::string& advice, const std::string& command = "") {
  cairnpb::Problem problem;
  problem.set_severity(&trouble == &kBehind ? cairnpb::Problem::WARNING : cairnpb::Problem::NOTE);
  problem.set_code(trouble.code);
  problem.set_what(what);
  problem.set_advice(advice);
  problem.set_command(command);
  return problem;
}

class Answer final : public http::UnaryReceiver {
 public:
  explicit Answer(env::Executor& executor) : executor_(executor) {}

  void OnReply(uint64_t /*tag*/, const Status& status, std::string_view message) override {
    const auto parsed = codec::Parse<Standing>(status.ok() ? message : "");
    // The routine destroys the client, which no callback of that may do.
    executor_.Post([set = standing.Setter(), parsed] { set(parsed); });
  }

  env::Future<std::optional<Standing>> standing;

 private:
  env::Executor& executor_;
};

}  // namespace

Keeper::Keeper(Parts& parts, std::function<void()> removed)
    : parts_(parts),
      removed_(std::move(removed)),
      runner_(parts.env.executor, "", kBetweenRounds),
      files_(runner_, "renew the files in --pki-dir", "",
             std::bind_front(&Keeper::KeepFiles, this)),
      record_(runner_, "publish this member's keys and CAs", "",
              std::bind_front(&Keeper::KeepRecord, this)),
      peers_(runner_, "ask silent members for new CAs", "",
             std::bind_front(&Keeper::AskSilentPeer, this),
             [this] { return removed_ != nullptr; }) {
  runner_.ReportTo(parts.host.board());
  files_.Poll();                       // the attempt before the start may have failed
  peers_.PauseFor(kBetweenQuestions);  // until then, no peer may have connected
}

// ---- The files

env::Routine<Status> Keeper::KeepFiles(background::Job& job) {
  job.PauseFor({});  // also after a failure, because a replacement of the CAs waits for each member
  if (!state_) {     // the cluster's settings arrive meanwhile
    state_ = co_await parts_.InFolder(&Folder::State);
    written_ = parts_.env.executor.Now();
  }
  const Status renewed = co_await RenewIfDue();
  const Status listed = co_await WriteEndpoints();
  const Status followed = co_await FollowRecord();
  for (const Status& outcome : {renewed, listed, followed}) {
    job.Note(outcome);
    if (!outcome.ok() && warnings_.Allow(parts_.env.executor.Now()))
      log::Warn("cannot renew the files in --pki-dir", {{"error", outcome}});
  }
  co_return OkStatus();
}

env::Routine<Status> Keeper::RenewIfDue() {
  const Issuing own = parts_.own;
  const int64_t now = parts_.env.executor.UnixNanos() / 1'000'000'000;
  if (own == issued_ && !IsRenewalDue(renewed_, now, own.lifetime)) co_return OkStatus();
  const Status made = co_await parts_.InFolder(&Folder::Renew, own.hosts, own.lifetime);
  if (!made.ok()) co_return made;
  issued_ = own;
  renewed_ = now;
  co_return OkStatus();
}

// For clients on this machine. This member comes first.
env::Routine<Status> Keeper::WriteEndpoints() {
  if (!parts_.HasState()) co_return OkStatus();
  std::string text = UrlOf(parts_.own.hosts.front(), kClientPort);
  for (const membership::Member& member : parts_.cluster().Members()) {
    if (member.id != parts_.host.self() && !member.client_urls.empty())
      text += "," + member.client_urls.front();
  }
  if (text == endpoints_) co_return OkStatus();
  const std::string name = "endpoints";
  const Status written = co_await parts_.InFolder(&Folder::Update, name, text);
  if (written.ok()) endpoints_ = text;
  co_return written;
}

env::Routine<Status> Keeper::FollowRecord() {
  if (!parts_.HasState()) co_return OkStatus();
  const ClusterId cluster = parts_.cluster().id();
  const trust::Record& record = parts_.Stored();
  if (record.cluster != cluster ||
      (state_->cluster == cluster && record.edition <= state_->edition))
    co_return OkStatus();
  const trust::Bulletin bulletin = trust::BulletinOf(record);
  const std::optional<Admitted> admitted = AdmittedBy(record);
  co_return co_await Follow(bulletin, admitted);
}

env::Routine<Status> Keeper::Follow(const trust::Bulletin& bulletin,
                                    const std::optional<Admitted>& admitted) {
  const NodeId self = parts_.host.self();
  behind_ = co_await parts_.InFolder(&Folder::Follow, bulletin, admitted, self, parts_.own);
  if (!behind_.ok()) co_return behind_;
  const FolderState state = co_await parts_.InFolder(&Folder::State);
  if (bulletin.replacement && bulletin.replacement->since > state_->edition) {
    log::Info("has taken a step in the replacement of the CAs", {{"edition", state.edition}});
    written_ = parts_.env.executor.Now();
    next_inspection_ = written_;
  }
  state_ = state;
  co_return OkStatus();
}

std::optional<uint64_t> Keeper::Edition() const {
  if (!state_ || !behind_.ok() || !parts_.HasLeader()) return std::nullopt;
  const trust::Record& record = parts_.Stored();
  if (record.edition == 0) return 0;
  return state_->cluster == parts_.cluster().id() ? std::optional(state_->edition) : std::nullopt;
}

// ---- The record

env::Routine<Status> Keeper::KeepRecord(background::Job& job) {
  job.PauseFor({});
  if (!state_ || !parts_.HasState()) co_return OkStatus();
  Status kept = co_await Publish();
  const trust::Change advance = trust::Advance();
  if (kept.ok() && parts_.HasState() && parts_.Stored().phase() != trust::Phase::kSettled)
    kept = co_await SubmitIfNew(advance);
  if (kept.ok() && IsTimeToReplace()) kept = co_await ReplaceUnasked(parts_);
  NoteProblems();
  NoteEndings();
  // A member that waits for the others has no fault, and other warnings tell of a lasting wait.
  co_return parts_.HasLeader() ? kept : OkStatus();
}

bool Keeper::IsTimeToReplace() {
  const std::optional<env::Time> since = std::exchange(unhindered_since_, std::nullopt);
  if (!parts_.HasState() || parts_.host.group().replica().leader() != parts_.host.self() ||
      !parts_.Stored().replacement_due || parts_.Stored().phase() != trust::Phase::kSettled ||
      !HindranceToUnasked(parts_).empty())
    return false;
  const env::Time now = parts_.env.executor.Now();
  if (since && now >= *since + kBeforeUnasked) return true;
  unhindered_since_ = since.value_or(now);
  return false;
}

env::Routine<Status> Keeper::SubmitIfNew(const trust::Change& change) {
  if (!parts_.HasState() || !parts_.WouldAlter(change)) co_return OkStatus();
  const Result<trust::Record> changed = co_await parts_.Submit(change);
  co_return changed.status();
}

env::Routine<Status> Keeper::Publish() {
  const NodeId self = parts_.host.self();
  if (!holdings_ || parts_.env.executor.Now() >= next_inspection_) {
    const FolderState before = *state_;
    // A machine that was removed must not get a new key of root.
    const Result<trust::Record> fresh = co_await parts_.Read();
    if (!fresh.ok() || !parts_.cluster().Find(self)) co_return fresh.status();
    // The cluster itself has gone back, as with a copy of its data directory.
    if (before.cluster == fresh->cluster && before.edition > fresh->edition) {
      const Status forgotten = co_await parts_.InFolder(&Folder::ForgetEdition);
      if (!forgotten.ok()) co_return forgotten;
      state_->edition = 0;
    }
    next_inspection_ = parts_.env.executor.Now() + kBetweenInspections;
    const Result<Holdings> found = co_await parts_.InFolder(&Folder::TakeUp, self, parts_.own);
    if (!found.ok()) co_return found.status();
    holdings_ = *found;
  }
  if (!parts_.HasState()) co_return OkStatus();
  const trust::Record& record = parts_.Stored();
  trust::Member own{self, parts_.name, holdings_->keys, holdings_->authorities};
  if (record.replacement && state_->cluster == record.cluster &&
      state_->edition >= record.replacement->since &&
      parts_.env.executor.Now() >= written_ + kUntilInUse)
    own.edition = record.replacement->since;
  const trust::Change publish = trust::Publish{own, holdings_->state.formerly};
  co_return co_await SubmitIfNew(publish);
}

// ---- The status

void Keeper::NoteProblems() {
  problems_.clear();
  if (!behind_.ok()) {
    const bool lacks_keys = behind_.code() == StatusCode::kPermissionDenied;
    problems_.push_back(ProblemOf(
        kBehind, parts_.name + " cannot follow the cluster's trust: " + behind_.message() + ".",
        lacks_keys ? "Remove this member, and let its machine join again."
                   : "Mend its --pki-dir. Until then it may accept keys that were revoked."));
  }
  if (!holdings_ || !parts_.HasState()) return;
  const trust::Record& record = parts_.Stored();
  if (record.phase() != trust::Phase::kSettled) {
    problems_.push_back(
        ProblemOf(kReplacing, "The CAs are being replaced. No machine can join until that ends.",
                  "See which machines it waits for:", "cairn ca status"));
    return;
  }
  if (const trust::Names& nodes = keys_.awaited(); !nodes.empty()) {
    problems_.push_back(ProblemOf(
        kUnrecorded,
        "The cluster lacks the key of " + monitor::Listed({nodes.begin(), nodes.end()}) +
            ". So it still admits every certificate of its CAs, also from a removed member.",
        "Upgrade and start each, or revoke its token. If you have made its certificate, record "
        "that:",
        "cairn cert record FILE --node=" + *nodes.begin()));
  }
  const trust::Names exposed = trust::Exposed(record, holdings_->authorities);
  if (exposed.empty()) return;
  const std::string names = monitor::Listed({exposed.begin(), exposed.end()});
  const std::string hindrance = HindranceToUnasked(parts_);
  problems_.push_back(ProblemOf(kExposed,
                                (exposed.size() == 1 ? "The removed member " + names + " has"
                                                     : "The removed members " + names + " have") +
                                    " the keys of the CAs. With them, anybody could " +
                                    (record.only_recorded ? "pose as the cluster to its clients."
                                                          : "sign a certificate of root."),
                                hindrance.empty()
                                    ? "The cluster is about to replace the CAs. To do it at once:"
                                    : "The cluster does not replace the CAs by itself, because " +
                                          hindrance + ". It serves while you do it:",
                                "cairn ca replace"));
}

void Keeper::NoteEndings() {
  evidence_.clear();
  if (!holdings_ || !parts_.HasState()) return;  // those follow a linearizable read of the record
  evidence_ = endings_.Judge(parts_.Stored(), parts_.env.executor.UnixNanos() / 1'000'000'000,
                             parts_.own.lifetime);
  endings_judged_ = parts_.env.executor.Now();
}

void Keeper::Describe(cairnpb::Vitals* vitals) const {
  for (const cairnpb::Problem& problem : problems_)
    *vitals->mutable_machine()->add_trust() = problem;
  for (monitor::Evidence evidence : evidence_) {
    evidence.age = parts_.env.executor.Now() - endings_judged_;
    monitor::AddEvidence(evidence, vitals);
  }
}

void AddTrustRisks(const cairnpb::Report& report, monitor::Risks* risks) {
  std::set<std::pair<std::string, std::string>> told;
  for (const cairnpb::Member& member : report.members()) {
    for (const cairnpb::Problem& problem : member.machine().trust()) {
      for (const Trouble* trouble : {&kExposed, &kUnrecorded, &kReplacing, &kBehind}) {
        // All members tell of those that concern the cluster.
        const std::string subject = trouble == &kBehind ? member.name() : "the CAs";
        if (problem.code() != trouble->code || !told.emplace(trouble->code, subject).second)
          continue;
        risks->push_back({trouble->headline,
                          subject,
                          {problem.severity(), trouble->code, problem.what(), problem.advice(),
                           trouble->page, problem.command()}});
      }
    }
  }
}

// ---- Without Raft

// No answer is no failure, because the peer is usually just down.
env::Routine<Status> Keeper::AskSilentPeer(background::Job& job) {
  job.PauseFor(kBetweenQuestions);
  if (!state_ || !parts_.HasState()) co_return OkStatus();
  std::vector<membership::Member> silent;
  for (const transport::PeerStats& peer : parts_.host.peer_stats()) {
    const bool heard = peer.connected && parts_.HasLeader();
    const auto member = heard ? std::nullopt : parts_.cluster().Find(peer.peer);
    if (member && !member->client_urls.empty()) silent.push_back(*member);
  }
  if (silent.empty()) co_return OkStatus();
  const membership::Member& asked = silent[questions_++ % silent.size()];
  const ClusterId cluster = parts_.cluster().id();
  const std::optional<Standing> standing = co_await Ask(asked.client_urls.front());
  job.PauseFor(kBetweenQuestions);
  if (!standing || standing->from != asked.id) co_return OkStatus();
  if (standing->removed) {
    log::Warn("this member was removed from the cluster and stops for good",
              {{"how", "member " + log::Hex(asked.id.value) + " says so"}});
    std::exchange(removed_, nullptr)();
    co_return OkStatus();
  }
  const std::optional<trust::Bulletin>& bulletin = standing->bulletin;
  if (!bulletin || bulletin->cluster != cluster) co_return OkStatus();
  const Status followed = co_await Follow(*bulletin, standing->admitted);
  if (!followed.ok() && warnings_.Allow(parts_.env.executor.Now())) {
    log::Warn("cannot take the cluster's new CAs; remove this member, and let it join again",
              {{"error", followed}});
  }
  co_return followed;
}

// It shows no certificate, because its own may be refused. The peer's leads to the old CA too.
env::Routine<std::optional<Standing>> Keeper::Ask(const std::string& url) {
  const Result<membership::Url> parsed = membership::ParseUrl(url);
  if (!parsed.ok() || !parsed->tls()) co_return std::nullopt;
  tls::Settings settings;
  settings.ca_file = parts_.PathOf("ca.pem");
  settings.protocols.emplace_back("h2");
  const auto network = tls::Wrap(parts_.env, settings);
  if (!network.ok()) co_return std::nullopt;
  const env::Address address = parsed->ToAddress();
  http::ClientOptions options;
  options.authority = address.text.substr(tls::kPrefix.size());
  Answer answer(parts_.env.executor);
  http::GrpcClient client(parts_.env, (*network)->Connect(address), options, nullptr);
  client.Unary(client.AddMethod(kStandingCall.path), codec::Encode(parts_.host.self()), &answer, 0,
               kQuestionTimeout);
  co_return co_await answer.standing;
}

}  // namespace cairn::pki
