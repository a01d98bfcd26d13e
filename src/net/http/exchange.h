// Exchange: one HTTP/1 request and its answer, for a service that speaks HTTP itself. It sees any
// method, path and field, and bodies of any length stream through without a copy. Connections,
// budgets and timeouts are those of server.h.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "src/base/bytes.h"
#include "src/net/http/raw_request.h"
#include "src/net/http/server.h"

namespace cairn::http {

// The fields of an answer. The server adds Date, Content-Length and Connection.
class AnswerFields {
 public:
  // No text can become a field of its own. In a value, each control character but a tab becomes a
  // blank. In a name, each character that HTTP forbids there becomes '-'.
  AnswerFields& Add(std::string_view name, std::string_view value);
  AnswerFields& Add(std::string_view name, uint64_t value);
  void Clear() { text_.clear(); }  // keeps the memory
  std::string_view text() const { return text_; }

 private:
  std::string text_;  // each field begins with CRLF
};

// A plain value like HttpCall. Once the exchange has ended, all calls do nothing. No call runs a
// callback of the maker before it returns.
//
// An exchange ends when its answer is complete or broken off, or when its client has gone or was
// refused. The maker is then destroyed: at the end of the turn in the first two cases, else at once.
class Exchange {
 public:
  Exchange() = default;
  explicit Exchange(CallRef ref) : ref_(ref) {}

  // The maker gets OnUpload and OnDrained. If the exchange has ended, it is destroyed immediately.
  void Attach(std::unique_ptr<AnswerMaker> maker);

  // Asks for the body, or for more of it after PauseBody. The first call sends 100 Continue to a
  // client that expects it. The maker gets OnUpload, and `last` comes once, also without a body.
  // It must be attached before control returns to the server.
  //
  // A service may answer without this, or before the body's end. The server then drops the rest of
  // the body. If the client may never send that, it closes the connection instead.
  void ReadBody();
  // Stops reading from the socket. The rest of the last read, at most 128 KiB, may still come. No
  // timeout runs meanwhile.
  void PauseBody();

  // A whole answer. That to HEAD has the body's length, but no body. 204 and 304 have neither.
  void Reply(int status, const AnswerFields& fields, std::string_view body = {});
  // An answer whose body follows with Send. It is complete with the last byte, or at once if
  // `length` is 0 or the request is HEAD.
  void Begin(int status, const AnswerFields& fields, uint64_t length);
  // The length of an answer that only Break ends. It is sent in chunks, unless the client lacks them.
  static constexpr uint64_t kEndless = UINT64_MAX;
  // The pieces are not copied. They must not exceed the length. Returns the number of unsent bytes,
  // which the caller must limit. They are never refused, but beyond the server's budget, new
  // requests are. OnDrained follows when all are sent, unless the answer is complete.
  size_t Send(std::span<const SharedBytes> pieces);
  // Closes the connection after what is queued, so the client sees that the answer is incomplete.
  void Break();

  // The client has closed at least its half. If it has left, it may have repeated its request
  // elsewhere and gone on. So ask this before a change, and make that in IfClientWaits.
  bool ClientMayHaveLeft() const;
  // Runs `then` in a later turn, unless the exchange ends before.
  void IfClientWaits(env::Task then);

  bool ended() const;

 private:
  CallRef ref_;
};

class ExchangeHandler {
 public:
  // The head of a request is complete. `request` and its views are valid until the exchange ends,
  // and until the callback returns in which that happens.
  virtual void OnRequest(const RawRequest& request, Exchange exchange) = 0;
  // The server cannot go on with a request, and has destroyed its maker. Reply before returning.
  // `status` is HTTP's: 400 (malformed), 408 (the body has stalled), 431 (the head is too long),
  // 501 (Transfer-Encoding) or 503 (no memory).
  virtual void OnRefused(int status, Exchange exchange) = 0;
  // Memory is short, so the server closes a connection whose client does not read a complete answer.
  virtual void OnAnswerDropped() {}

 protected:
  ~ExchangeHandler() = default;
};

// A server that gives every request to `handler`, which must outlive it. It speaks HTTP/1.1 and 1.0
// only. Use Listen, Shutdown and stats; routes are never asked.
std::unique_ptr<Server> NewExchangeServer(const env::Env& env, Options options,
                                          ExchangeHandler* handler);

}  // namespace cairn::http
