#include "src/services/primary/pair/port.h"

#include <absl/strings/escaping.h>
#include <absl/strings/match.h>

#include <algorithm>
#include <string>
#include <utility>

#include "src/base/json.h"
#include "src/base/quoted.h"
#include "src/net/http/client_end.h"

namespace cairn::primary {
namespace {

constexpr std::string_view kPlainText = "text/plain; charset=utf-8";

void ServeStatus(Pair& pair, http::HttpCall call) {
  const Pair::Report report = pair.report();
  JsonObject json;
  json.Text("role", report.role)
      .Text("primary", report.primary)
      .Number("requests", report.requests);
  call.Reply(200, "application/json", json.End() + "\n");
}

// Empty unless the header has the scheme Basic.
std::string LoginIn(const std::string& header) {
  constexpr absl::string_view kScheme = "basic ";
  std::string login;
  const bool valid = absl::StartsWithIgnoreCase(header, kScheme) &&
                     absl::Base64Unescape(header.substr(kScheme.size()), &login);
  return valid && login.size() <= kMaxLoginBytes ? login : std::string();
}

void ServeClient(Pair& pair, Gate* gate, const http::HttpRequest& request, http::HttpCall call) {
  if (request.path == "/status" && request.method != "POST") return ServeStatus(pair, call);
  if (request.path != "/" || request.method != "POST") {
    return call.Reply(request.path == "/" ? 405 : 404, kPlainText,
                      "POST one line to /, or GET /status\n");
  }
  std::string_view line = request.body;
  if (line.ends_with('\n')) line.remove_suffix(line.ends_with("\r\n") ? 2 : 1);
  Request taken{.key = request.metadata[0],
                .input = std::string(line),
                .done =
                    [call](Reply reply) mutable {
                      reply.text += '\n';
                      call.Reply(static_cast<int>(reply.outcome), kPlainText,
                                 std::move(reply.text));
                    },
                .client_may_have_left = [call] { return http::ClientMayHaveLeft(call.ref()); }};
  if (gate == nullptr) return pair.Add(std::move(taken));
  taken.login = LoginIn(request.metadata[2]);
  gate->Check(std::move(taken), [&pair](Request admitted) { pair.Add(std::move(admitted)); });
}

// Anybody can claim to be a backup, so the primary checks the client's login too.
void ServeBackup(Pair& pair, Gate* gate, bool probe, const http::CallInfo& info,
                 std::string_view message, http::UnaryCall call) {
  const std::optional<Passed> passed = codec::Parse<Passed>(message);
  if (!passed || passed->login.size() > kMaxLoginBytes)
    return call.Fail({StatusCode::kInvalidArgument, "the request is malformed"});
  if (!pair.Serves(*passed, info.metadata[1]))
    return call.Reply(codec::Encode(Reply{Outcome::kNotPrimary}));
  if (probe) return call.Reply(codec::Encode(Reply{Outcome::kAnswered}));
  Request taken{
      .key = std::string(passed->key),
      .input = std::string(passed->input),
      .login = std::string(passed->login),
      .passed_on = true,
      .done = [call](const Reply& reply) mutable { call.ReplyToWrite(codec::Encode(reply)); },
      .client_may_have_left = [call] { return http::ClientMayHaveLeft(call.ref()); }};
  if (gate == nullptr) return pair.Add(std::move(taken));
  gate->Check(std::move(taken), [&pair, name = std::string(passed->name),
                                 revision = passed->revision](Request admitted) {
    if (!pair.Serves({name, revision}, "")) return admitted.done({Outcome::kNotPrimary});
    pair.Add(std::move(admitted));
  });
}

}  // namespace

std::unique_ptr<http::Server> NewPort(const env::Env& env, Pair& pair, Gate* gate,
                                      uint64_t open_files) {
  http::Options options;
  options.max_request_bytes = kMaxInputBytes + (4 << 10);
  // Without a descriptor, no new connection could take the place of a silent one.
  options.max_connections = std::clamp<uint64_t>(open_files / 4 * 3, 8, 10'000);
  options.metadata = {"idempotency-key", kClusterField, "authorization"};
  std::unique_ptr<http::Server> server = http::Server::Create(env, options);
  server->HandleHttp("/", [&pair, gate](const http::HttpRequest& request, http::HttpCall call) {
    ServeClient(pair, gate, request, call);
  });
  for (const bool probe : {false, true}) {
    server->HandleUnary(probe ? kProbePath : kPassPath,
                        [&pair, gate, probe](const http::CallInfo& info, std::string_view message,
                                             http::UnaryCall call) {
                          ServeBackup(pair, gate, probe, info, message, call);
                        });
  }
  return server;
}

}  // namespace cairn::primary
