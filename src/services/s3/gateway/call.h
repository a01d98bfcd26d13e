// Call: one request, from its head to its answer. It checks the signature, and then runs the
// operation, which reaches the store and the client through it. The server owns it, and destroys
// it when the exchange has ended. That stops all its work, except a write that is on its way.
//
// Most operations are routines. What they await here fails the call if it goes wrong, and then they
// never go on. GET, PUT and POST of an object take callbacks instead, which saves allocations.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "proto/cairn/objects.pb.h"
#include "src/base/lifetime.h"
#include "src/env/routine.h"
#include "src/net/http/exchange.h"
#include "src/objects/client/client.h"
#include "src/services/s3/gateway/context.h"
#include "src/services/s3/gateway/outcomes.h"
#include "src/services/s3/protocol/request.h"
#include "src/services/s3/protocol/xml.h"

namespace cairn::s3 {

// The state of a body that comes or goes in pieces. It lives as long as its call.
class Progress {
 public:
  virtual ~Progress() = default;
  virtual void OnUpload(std::string_view /*piece*/, bool /*last*/) {}
  virtual void OnDrained() {}
};

// The fields that every answer has, in the buffer of the context.
http::AnswerFields& BeginFields(GatewayContext& context, std::string_view request_id);
std::string NewRequestId(GatewayContext& context);

class Call final : public http::AnswerMaker {
 public:
  Call(GatewayContext& context, http::Exchange exchange);
  ~Call() override;

  void Start(const http::RawRequest& raw);
  void OnUpload(std::string_view piece, bool last) override;
  void OnDrained() override;

  GatewayContext& context() { return context_; }
  http::Exchange& exchange() { return exchange_; }
  const Request& request() const { return request_; }
  Operation operation() const { return operation_; }
  bool ended() const { return ended_; }
  Payload TakePayload() { return std::move(payload_); }

  // Call it once. The routine answers the call, and ends with it at the latest.
  void Run(env::Routine<> operation) { routine_.emplace(std::move(operation)).Start(); }
  template <class T, class... Arguments>
  T& Keep(Arguments&&... arguments) {
    CHECK(progress_ == nullptr, "a call has one body");
    progress_ = std::make_unique<T>(*this, std::forward<Arguments>(arguments)...);
    return static_cast<T&>(*progress_);
  }
  // Wraps a callback. It does nothing once the call has ended, because the request's views are gone.
  template <class Callback>
  auto Guard(Callback callback) {
    return lifetime_.Guard([this, callback = std::move(callback)](auto&&... arguments) mutable {
      if (!ended_) callback(std::forward<decltype(arguments)>(arguments)...);
    });
  }
  // Runs `then` once the memory has room for a body of `bytes`, which may be at once. Call it once.
  void Admit(size_t bytes, env::Task then);
  // The share that Admit has got for a body above kSmallBodyBytes.
  Transfers::Ticket& ticket() { return ticket_; }
  // For a form, which is signed in its body. Its `fields` take the place of the request's headers.
  // `then` runs if the signature is right, and all fields are served.
  void AcceptForm(std::string key, NamedValues fields, env::Task then);
  // The same for a request to STS, whose signature covers `body`.
  void AcceptSts(std::string_view body, env::Task then);

  // ---- Its traffic

  // Bytes of the answer. Reply counts its body itself.
  void CountSent(size_t bytes) { moved_.sent += bytes; }
  // For a long body: tells of the bytes since the last call. False: the body must pause, and the pass
  // runs what it is given when that ends.
  bool MayMoveMore();
  traffic::Pass& pass() { return pass_; }

  // ---- The store. If it does not answer, the call fails, and `then` does not run.

  // With the request's caller, bucket and key.
  catalogpb::Read NewRead() const;
  catalogpb::Write NewWrite() const;
  // `then` gets the reply, whatever its outcome.
  template <class Then>
  void TryRead(catalogpb::Read read, Then then) {
    context_.client.Read(std::move(read), OnReply<catalogpb::ReadReply>(std::move(then)));
  }
  // `upload` has written the body's slices. It stays until the write has an outcome.
  template <class Then>
  void TryWrite(catalogpb::Write write, std::shared_ptr<objects::Upload> upload, Then then) {
    Commit(std::move(write), std::move(upload), OnReply<catalogpb::WriteReply>(std::move(then)));
  }
  // With another outcome than OK, this fails the call too.
  template <class Then>
  void Read(catalogpb::Read read, Then then) {
    TryRead(std::move(read), IfOk(std::move(then)));
  }
  // The same for routines. Write judges the outcome as Read does.
  env::Future<catalogpb::ReadReply> TryRead(catalogpb::Read read);
  env::Future<catalogpb::WriteReply> TryWrite(catalogpb::Write write,
                                              std::shared_ptr<objects::Upload> upload = nullptr);
  env::Future<catalogpb::ReadReply> Read(catalogpb::Read read);
  env::Future<catalogpb::WriteReply> Write(catalogpb::Write write);

  // ---- The answer. All but Fields end the call.

  // Begins the fields of the answer. All calls share their buffer, so answer before you return.
  http::AnswerFields& Fields();
  void Reply(int status, const http::AnswerFields& fields, std::string_view body = {});
  void Reply(int status) { Reply(status, Fields()); }
  void ReplyXml(XmlWriter& xml, http::AnswerFields& fields);
  void ReplyXml(XmlWriter& xml) { ReplyXml(xml, Fields()); }
  void Fail(const Error& error, http::AnswerFields& fields);
  void Fail(const Error& error) { Fail(error, Fields()); }
  void Fail(ErrorCode code, std::string message) { Fail({code, std::move(message)}); }
  void Fail(catalogpb::Outcome outcome);
  // An answer that was begun on the exchange is complete.
  void End(int status);
  // It cannot be completed.
  void Break(const Error& why);
  // Tells the audit log of `key`. The end of the call does so for the request's own.
  void Audit(std::string_view key, int status, std::string_view error) const;
  // For a request to STS: what the audit log calls it, and the key that it has got.
  void AuditAs(std::string_view action) { audited_.method = action; }
  void AuditIssued(const catalogpb::AccessKey& key);
  // For an OwnPath: what the request is about, as a JSON object.
  void AuditRequest(std::string json) { audited_.request = std::move(json); }

 private:
  template <class Message>
  Message Addressed() const {
    Message message;
    *message.mutable_caller() = caller_;
    if constexpr (std::is_same_v<Message, catalogpb::Read>) message.set_action(action_);
    message.set_bucket(request_.bucket);
    message.set_key(request_.key);
    return message;
  }
  template <class Message, class Then>
  auto OnReply(Then then) {
    return Guard([this, then = std::move(then)](Result<Message>&& reply) mutable {
      if (!reply.ok()) return Fail(ErrorOfStore(reply.status()));
      then(*reply);
    });
  }
  template <class Then>
  auto IfOk(Then then) {
    return [this, then = std::move(then)](auto& reply) mutable {
      if (reply.outcome() != catalogpb::OK) return this->Fail(reply.outcome());
      then(reply);
    };
  }

  const OwnPath* FindOwnPath() const;
  void AnswerUnsigned();
  void AnswerHealth();
  void Begin();
  void BeginAnonymous();
  void Authenticate(env::Task then);
  void FetchSecret(env::Task then);
  MaybeError Verify(const KnownSecret& known);
  // Runs `then` when the user's limit and turn allow, which may be at once.
  void AwaitTurn(std::string_view user, env::Task then);
  void AwaitTurn(const KnownSecret& known, env::Task then);
  // `status` is 0 while the call goes on.
  void TellMeter(int status);
  bool Choose();
  MaybeError ReadExtras();
  void Commit(catalogpb::Write write, std::shared_ptr<objects::Upload> upload,
              objects::Done<catalogpb::WriteReply> done);
  void Log(std::string_view message, const Error& error);

  GatewayContext& context_;
  http::Exchange exchange_;
  const env::Time began_;
  const std::string id_;
  Request request_;
  Credentials credentials_;
  catalogpb::Caller caller_;
  catalogpb::Action::Name action_ = catalogpb::Action::Unnamed;
  Payload payload_;
  NamedValues cors_fields_;
  std::unique_ptr<catalogpb::Write> extras_;  // from the headers of locks and imports, if any
  Operation operation_ = kNoOperation;
  bool ended_ = false;
  bool for_sts_ = false;
  // For the audit log. These are copies, because a call that is broken off has no views.
  struct {
    std::string peer, method, user, access_key, request;
    std::string_view error;  // a constant
    bool changes = false;
  } audited_;
  struct {
    uint64_t received = 0, sent = 0;  // that the meter has not heard of
    uint64_t earlier = 0;
  } moved_;
  traffic::Pass pass_;
  Transfers::Ticket ticket_;
  std::unique_ptr<Progress> progress_;
  std::optional<env::Routine<>> routine_;
  Lifetime lifetime_;
};

}  // namespace cairn::s3
