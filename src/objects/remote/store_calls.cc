#include "src/objects/remote/store_calls.h"

#include <algorithm>
#include <array>
#include <utility>

#include "src/base/fixed_words.h"
#include "src/base/lifetime.h"
#include "src/cluster/background/report.h"
#include "src/objects/catalog/commands.h"
#include "src/objects/chain/access.h"
#include "src/objects/chain/data_node.h"
#include "src/objects/chain/frames.h"
#include "src/objects/chain/roster.h"
#include "src/objects/client/client.h"
#include "src/objects/client/inspections.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/remote/ownership.h"
#include "src/store/lease/query.h"

namespace cairn::objects {
namespace {

// A reason travels as its position here, so only add to the end. All others travel as kOther.
constexpr std::array kTravellingReasons = {
    Reason::kOther,    Reason::kNone,     Reason::kTooManyRequests, Reason::kRequestTooLarge,
    Reason::kTimedOut, Reason::kNoLeader, Reason::kNoSpace,         Reason::kCorrupt};

Done<std::string> RespondWithOutcome(Respond respond) {
  return [respond = std::move(respond)](const Result<std::string>& outcome) mutable {
    std::string fields = EncodeOutcome(outcome);
    if (fields.size() > kMaxMessageBytes) {
      fields = EncodeOutcome(Status::OutcomeUnknown(StatusCode::kResourceExhausted,
                                                    "the answer is too large for the data port"));
    }
    respond({.fields = std::move(fields)});
  };
}

Deed DeedOf(Deed::Layer layer, std::string_view bytes) { return {layer, WireReader(bytes).U8()}; }

Deed DeedOf(const catalogpb::Write& write) {
  if (!write.caller().is_operator()) return {Deed::kCatalog, Deed::kForClient};
  return {Deed::kCatalog, write.has_expire() ? Deed::kLifecycle : Deed::kAsOperator};
}

Deed DeedOf(const catalogpb::Read& read) {
  if (read.has_get_slices()) return {Deed::kCatalog, Deed::kSlices};
  if (read.has_check()) return DeedOf(read.check().write());
  if (!read.caller().is_operator()) return {Deed::kCatalog, Deed::kForClient};
  const bool expires = read.has_list_buckets() || read.has_find_expired();
  return {Deed::kCatalog, expires ? Deed::kLifecycle : Deed::kAsOperator};
}

// `why` is the error of a check whether something is the peer's own.
Status Refusal(const Peer& peer, Deed deed, const Status& why) {
  return why.code() == StatusCode::kPermissionDenied ? Deny(peer, deed) : why;
}

Status TokenWasRevoked() {
  return {StatusCode::kUnauthenticated, "the token was revoked or retired"};
}

// Judges each call by the table in access.cc, and passes it on to the store.
class StoreServer final : public Authority {
 public:
  StoreServer(Port& port, DataNode& node, Client& client, bool never_alone,
              AnswerTraffic answer_traffic)
      : Authority(port.executor),
        port_(port),
        client_(client),
        never_alone_(never_alone),
        answer_traffic_(std::move(answer_traffic)) {
    port_.authority = this;
    const auto serve = [this, &node](FrameType type, Handler handler) {
      node.Serve(type, [this, handler](const Peer& peer, std::string_view fields, Respond respond) {
        calls_.Start(++last_call_, Serve(handler, peer, std::string(fields),
                                         RespondWithOutcome(std::move(respond))));
      });
    };
    serve(FrameType::kVisit, &StoreServer::Visit);
    serve(FrameType::kCatalogRead, &StoreServer::Read);
    serve(FrameType::kPropose, &StoreServer::Propose);
    serve(FrameType::kAskLeader, &StoreServer::AskLeader);
    serve(FrameType::kInspect, &StoreServer::Inspect);
    serve(FrameType::kPermit, &StoreServer::GivePermit);
  }

  void ReportDamage(CopyId copy, DiskId disk) override {
    client_.Propose(EncodeCommand(DamageCommand(copy, disk)),
                    background::LogFailure("report a damaged replica"));
  }

 private:
  using Bytes = Result<std::string>;
  using Handler = env::Routine<Bytes> (StoreServer::*)(Peer& peer, const std::string& fields);

  void RenewRoster(Confirm done) override {
    const auto found = std::make_shared<std::shared_ptr<const Roster>>();
    client_.ReadStore(
        [found, cluster = port_.key.cluster, known = RosterVersion(port_)](mvcc::Store& store) {
          *found = ReadRoster(store, cluster, known);
          return Bytes(std::string());
        },
        lifetime_.Guard([this, found, done = std::move(done)](const Bytes& seen) mutable {
          AdoptRoster(port_, *found);
          done(seen.status());
        }));
  }

  void Request(PermitRequest request, Done<std::string> done) override {
    calls_.Start(++last_call_, Serve(&StoreServer::GivePermit, {.kind = PeerKind::kMember},
                                     EncodeFields(request), std::move(done)));
  }

  env::Future<Status> Renew() {
    env::Future<Status> renewed;
    RenewRoster(renewed.Setter());
    return renewed;
  }

  env::Future<Bytes> Pass(void (Client::*call)(std::string, Done<std::string>),
                          const std::string& request) {
    env::Future<Bytes> answered;
    (client_.*call)(request, answered.Setter());
    return answered;
  }

  env::Future<Bytes> ReadStore(const auto& reader) {
    env::Future<Bytes> seen;
    client_.ReadStore(reader, seen.Setter());
    return seen;
  }

  env::Future<Bytes> AskAbout(const Peer& worker, WorkerQuery::About about, std::string_view body) {
    return Pass(&Client::AskLeader,
                codec::Encode(kWorkerQuery,
                              WorkerQuery{about, worker.token, worker.name, std::string(body)}));
  }

  // The renewal is linearizable, so no call succeeds that begins after its token has ended.
  // NOLINTNEXTLINE(performance-unnecessary-value-param): it outlasts the frame
  env::Routine<> Serve(Handler handler, Peer peer, std::string fields, Done<std::string> done) {
    env::Routine<Bytes> work = (this->*handler)(peer, fields);
    // The leader checks the token of a beat. So a member that lags loses its workers no tasks.
    if (handler == &StoreServer::AskLeader && peer.kind == PeerKind::kWorker &&
        !lease::DecodeQuery(fields)) {
      Bytes orders = co_await work;
      co_return done(std::move(orders));
    }
    const env::Future<Status> renewed = Renew();
    // These change no record, so only their answers wait.
    if (handler == &StoreServer::Read || handler == &StoreServer::Inspect ||
        handler == &StoreServer::AskLeader)
      work.Start();
    const Status status = co_await renewed;
    if (!status.ok()) co_return done(status);
    if (peer.kind != PeerKind::kMember && !Identify(port_, peer.token, &peer))
      co_return done(TokenWasRevoked());
    Bytes answer = co_await work;
    done(std::move(answer));
  }

  // An answer also shows that this member reaches a leader.
  env::Routine<Bytes> Visit(Peer& peer, const std::string& fields) {
    PeerKind use{};
    uint64_t known = 0;
    if (!DecodeFields(fields, &use, &known) || peer.token == 0 || use == PeerKind::kUnused ||
        use > PeerKind::kGateway)
      co_return command::Malformed();
    const Status allowed = co_await CheckUse(peer, use);
    if (!allowed.ok()) co_return allowed;
    const std::string roster = known < RosterVersion(port_)
                                   ? EncodeRoster(*port_.roster, port_.key.cluster, peer.token)
                                   : "";
    const std::string head = EncodeFields(peer.address, never_alone_, roster);
    const std::string question = EncodeInspection(Inspection::kPorts);
    const Bytes ports = co_await Pass(&Client::Inspect, question);
    co_return ports.ok() ? Bytes(head + *ports) : ports;
  }

  env::Routine<Status> CheckUse(Peer& peer, PeerKind use) {
    if (peer.kind == PeerKind::kUnused && use != PeerKind::kGateway) {
      pb::LedgerCommand command;
      command.mutable_tokens()->mutable_bind()->set_id(peer.token);
      command.mutable_tokens()->mutable_bind()->set_use(static_cast<pb::TokenRecord::Use>(use));
      const Bytes bound = co_await Pass(&Client::Propose, EncodeCommand(command));
      if (!bound.ok()) co_return bound.status();
      const Status renewed = co_await Renew();
      if (!renewed.ok()) co_return renewed;
      if (!Identify(port_, peer.token, &peer)) co_return TokenWasRevoked();
    }
    if (use == peer.kind || (use == PeerKind::kDataNode && peer.kind == PeerKind::kGateway))
      co_return OkStatus();
    (void)Deny(peer, {Deed::kFrame, FrameType::kVisit});
    co_return Status(StatusCode::kUnauthenticated,
                     use == PeerKind::kGateway
                         ? "the token was not made with --for=gateway"
                         : "the token belongs to " + std::string(NameOfKind(peer.kind)) + ", so " +
                               std::string(NameOfKind(use)) + " needs another");
  }

  env::Routine<Result<std::vector<uint64_t>>> InputsOf(const Peer& worker) {
    const Bytes answer = co_await AskAbout(worker, WorkerQuery::kInputs, "");
    if (!answer.ok()) co_return answer.status();
    std::vector<uint64_t> lists;
    if (!codec::Decode(*answer, lists)) co_return command::Malformed();
    co_return lists;
  }

  env::Routine<Bytes> Read(Peer& peer, const std::string& fields) {
    catalogpb::Read read;
    if (!read.ParseFromString(fields)) co_return command::Malformed();
    const Deed deed = DeedOf(read);
    if (AccessOf(peer, deed) == Access::kNo) co_return Deny(peer, deed);
    if (AccessOf(peer, deed) == Access::kOwn) {
      const Result<std::vector<uint64_t>> lists = co_await InputsOf(peer);
      if (!lists.ok()) co_return lists.status();
      if (std::ranges::count(*lists, read.get_slices().list().id()) == 0)
        co_return Deny(peer, deed);
    }
    const env::Future<Result<catalogpb::ReadReply>> answered;
    client_.Read(std::move(read), answered.Setter());
    const Result<catalogpb::ReadReply> reply = co_await answered;
    co_return reply.ok() ? Bytes(reply->SerializeAsString()) : Bytes(reply.status());
  }

  env::Routine<Bytes> Propose(Peer& peer, const std::string& fields) {
    const Deed deed = DeedOf(Deed::kCommand, fields);
    if (fields.empty() || AccessOf(peer, deed) == Access::kNo) co_return Deny(peer, deed);
    const std::string_view body = std::string_view(fields).substr(1);
    if (static_cast<command::Kind>(deed.number) == kLedgerCommand) {
      co_return co_await ProposeToLedger(peer, body);
    }
    if (IsBatch(fields)) {
      catalogpb::Batch batch;
      if (!ParseRecord(body, &batch)) co_return command::Malformed();
      for (const catalogpb::Write& write : batch.writes()) {
        if (AccessOf(peer, DeedOf(write)) != Access::kYes) co_return Deny(peer, DeedOf(write));
      }
    }
    if (AccessOf(peer, deed) == Access::kOwn) {
      const Bytes own = co_await AskAbout(peer, WorkerQuery::kCommand, fields);
      if (!own.ok()) co_return Refusal(peer, deed, own.status());
    }
    co_return co_await Pass(&Client::Propose, fields);
  }

  env::Routine<Bytes> ProposeToLedger(const Peer& peer, std::string_view body) {
    pb::LedgerCommand command;
    if (!ParseRecord(body, &command)) co_return command::Malformed();
    const Deed deed(Deed::kLedger, command.what_case());
    if (AccessOf(peer, deed) == Access::kNo) co_return Deny(peer, deed);
    if (AccessOf(peer, deed) == Access::kOwn) {
      const auto check = [peer, command](mvcc::Store& store) {
        const Status own = CheckOwnCommand(store, peer, command);
        return own.ok() ? Bytes(std::string()) : Bytes(own);
      };
      const Bytes own = co_await ReadStore(check);
      if (!own.ok()) co_return Refusal(peer, deed, own.status());
    }
    if (command.has_open_session()) command.mutable_open_session()->set_token(peer.token);
    co_return co_await Pass(&Client::Propose, EncodeCommand(command));
  }

  env::Routine<Bytes> AskLeader(Peer& peer, const std::string& fields) {
    const Deed deed = DeedOf(Deed::kQuery, fields);
    if (fields.empty() || AccessOf(peer, deed) == Access::kNo) co_return Deny(peer, deed);
    if (AccessOf(peer, deed) == Access::kOwn) {
      const std::optional<lease::Query> query = lease::DecodeQuery(fields);
      if (!query) {
        const Bytes answer = co_await AskAbout(peer, WorkerQuery::kQuery, fields);
        co_return answer.ok() ? answer : Bytes(Refusal(peer, deed, answer.status()));
      }
      const auto check = [session = query->id, token = peer.token](mvcc::Store& store) {
        const Status own = CheckSessionOwner(store, static_cast<uint64_t>(session), token);
        return own.ok() || own.code() == StatusCode::kAborted ? Bytes(std::string()) : Bytes(own);
      };
      const Bytes own = co_await ReadStore(check);
      if (!own.ok()) co_return Refusal(peer, deed, own.status());
    }
    co_return co_await Pass(&Client::AskLeader, fields);
  }

  env::Routine<Bytes> Inspect(Peer& peer, const std::string& fields) {
    const Deed deed = DeedOf(Deed::kInspection, fields);
    if (AccessOf(peer, deed) == Access::kNo) co_return Deny(peer, deed);
    if (AccessOf(peer, deed) == Access::kOwn) {
      PermitRequest request{peer.token, PermitRequest::kInput, {}};
      if (!DecodeFields(fields.substr(1), &request.subject)) co_return command::Malformed();
      const Bytes own = co_await FindPermit(peer, request);
      // The planner may have lost sight of the worker until its next beat, so a reader should try again.
      if (own.status().code() == StatusCode::kPermissionDenied)
        co_return Status(StatusCode::kUnavailable, Deny(peer, deed).message());
      if (!own.ok()) co_return own;
    }
    if (answer_traffic_ && fields.starts_with(static_cast<char>(Inspection::kTraffic)))
      co_return answer_traffic_(std::string_view(fields).substr(1), port_.executor);
    co_return co_await Pass(&Client::Inspect, fields);
  }

  // `peer` serves a call, and asks about its caller.
  env::Routine<Bytes> GivePermit(Peer& peer, const std::string& fields) {
    PermitRequest request;
    if (!DecodeFields(fields, &request)) co_return command::Malformed();
    const Deed deed(Deed::kPermit, request.purpose);
    if (AccessOf(peer, deed) != Access::kYes) co_return Deny(peer, deed);
    Peer caller;
    if (!Identify(port_, request.token, &caller) || caller.name.empty())
      co_return TokenWasRevoked();
    const Bytes permit = co_await FindPermit(caller, request);
    co_return permit.ok() ? permit : Bytes(Refusal(caller, deed, permit.status()));
  }

  env::Routine<Bytes> FindPermit(const Peer& caller, PermitRequest request) {
    if (request.purpose == PermitRequest::kMapOutput) {
      const std::string task = codec::Encode(request.subject);
      const Bytes own = co_await AskAbout(caller, WorkerQuery::kMapOutput, task);
      co_return own.ok() ? Bytes(EncodeFields(Permit())) : own;
    }
    Result<std::vector<uint64_t>> lists = std::vector<uint64_t>();
    if (request.purpose == PermitRequest::kInput) {
      lists = co_await InputsOf(caller);
    }
    if (!lists.ok()) co_return lists.status();
    // The two loops have it in turns.
    const auto search = std::make_shared<PermitSearch>(caller, request, *std::move(lists));
    const auto step = [search](mvcc::Store& store) { return search->Step(store); };
    for (;;) {
      Bytes permit = co_await ReadStore(step);
      if (!permit.ok() || !permit->empty()) co_return permit;
    }
  }

  Port& port_;
  Client& client_;
  const bool never_alone_;
  const AnswerTraffic answer_traffic_;
  env::RoutineSet<uint64_t> calls_;
  uint64_t last_call_ = 0;
  Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<Authority> ServeStore(Port& port, DataNode& node, Client& client, bool never_alone,
                                      AnswerTraffic answer_traffic) {
  return std::make_unique<StoreServer>(port, node, client, never_alone, std::move(answer_traffic));
}

std::string EncodeOutcome(const Result<std::string>& outcome) {
  const Status status = outcome.status();
  std::string fields = EncodeFields(status);
  if (outcome.ok()) return fields.append(*outcome);
  const auto reason = std::ranges::find(kTravellingReasons, status.reason());
  const auto position =
      reason == kTravellingReasons.end() ? 0 : reason - kTravellingReasons.begin();
  return fields.append(EncodeFields(static_cast<uint32_t>(position), status.outcome_unknown()));
}

Result<std::string> DecodeOutcome(std::string_view fields) {
  WireReader in(fields);
  Status status;
  uint32_t position = 0;
  bool unknown = false;
  if (!codec::Read(in, status) || !(status.ok() || DecodeFields(in.rest(), &position, &unknown)))
    return Status::OutcomeUnknown(StatusCode::kInternal, "a member's answer is malformed");
  if (status.ok()) return std::string(in.rest());
  const Reason reason = kTravellingReasons[position < kTravellingReasons.size() ? position : 0];
  const Status error = WithReason({status.code(), reason, status.message()});
  return unknown ? Status::OutcomeUnknown(error) : error;
}

}  // namespace cairn::objects
