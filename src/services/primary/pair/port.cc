#include "src/services/primary/pair/port.h"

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

void ServeClient(Pair& pair, const http::HttpRequest& request, http::HttpCall call) {
  if (request.path == "/status" && request.method != "POST") return ServeStatus(pair, call);
  if (request.path != "/" || request.method != "POST") {
    return call.Reply(request.path == "/" ? 405 : 404, kPlainText,
                      "POST one line to /, or GET /status\n");
  }
  std::string_view line = request.body;
  if (line.ends_with('\n')) line.remove_suffix(line.ends_with("\r\n") ? 2 : 1);
  pair.Add({.key = request.metadata[0],
            .input = std::string(line),
            .done =
                [call](Reply reply) mutable {
                  reply.text += '\n';
                  call.Reply(static_cast<int>(reply.outcome), kPlainText, std::move(reply.text));
                },
            .client_may_have_left = [call] { return http::ClientMayHaveLeft(call.ref()); }});
}

void ServeBackup(Pair& pair, bool probe, const http::CallInfo& info, std::string_view message,
                 http::UnaryCall call) {
  const std::optional<Passed> passed = codec::Parse<Passed>(message);
  if (!passed) return call.Fail({StatusCode::kInvalidArgument, "the request is malformed"});
  if (!pair.Serves(*passed, info.metadata[1]))
    return call.Reply(codec::Encode(Reply{Outcome::kNotPrimary}));
  if (probe) return call.Reply(codec::Encode(Reply{Outcome::kAnswered}));
  pair.Add({.key = std::string(passed->key),
            .input = std::string(passed->input),
            .passed_on = true,
            .done = [call](const Reply& reply) mutable { call.ReplyToWrite(codec::Encode(reply)); },
            .client_may_have_left = [call] { return http::ClientMayHaveLeft(call.ref()); }});
}

}  // namespace

std::unique_ptr<http::Server> NewPort(const env::Env& env, Pair& pair, uint64_t open_files) {
  http::Options options;
  options.max_request_bytes = kMaxInputBytes + (4 << 10);
  // Without a descriptor, no new connection could take the place of a silent one.
  options.max_connections = std::clamp<uint64_t>(open_files / 4 * 3, 8, 10'000);
  options.metadata = {"idempotency-key", kClusterField};
  std::unique_ptr<http::Server> server = http::Server::Create(env, options);
  server->HandleHttp("/", [&pair](const http::HttpRequest& request, http::HttpCall call) {
    ServeClient(pair, request, call);
  });
  for (const bool probe : {false, true}) {
    server->HandleUnary(
        probe ? kProbePath : kPassPath,
        [&pair, probe](const http::CallInfo& info, std::string_view message, http::UnaryCall call) {
          ServeBackup(pair, probe, info, message, call);
        });
  }
  return server;
}

}  // namespace cairn::primary
