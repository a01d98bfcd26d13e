#include "src/operations/status/inquiry.h"

#include <algorithm>
#include <cstdio>
#include <list>
#include <optional>
#include <utility>
#include <vector>

#include "src/base/retry.h"
#include "src/base/text.h"
#include "src/cluster/monitor/monitor.h"
#include "src/env/posix/real_env.h"
#include "src/env/posix/terminal.h"
#include "src/services/frontend/client/client.h"

namespace cairn::status {
namespace {

// Once there is an answer, endpoints that hang get only this much longer.
constexpr env::Duration kGrace = env::seconds(1);

struct AskedEndpoint {
  AskedEndpoint(client::Dialer& dialer, const membership::Url& url) : client(dialer, url) {}
  bool answered() const { return message.ok(); }
  bool refused() const { return message.status().code() == StatusCode::kUnauthenticated; }

  client::Client client;
  bool busy = false;
  Result<std::string> message = std::string();
};

// Asks all endpoints at the same time, because any of them may hang or be cut off.
std::vector<Inquiry::Answer> AskAll(env::posix::Loop& loop, std::list<AskedEndpoint>& endpoints,
                                    std::string_view method, const std::string& request) {
  for (AskedEndpoint& endpoint : endpoints) {
    endpoint.message = Status(StatusCode::kDeadlineExceeded, "no answer");
    if (std::exchange(endpoint.busy, true)) continue;
    endpoint.client.Call(std::string(method), request, [&endpoint](Result<std::string> message) {
      endpoint.busy = false;
      endpoint.message = std::move(message);
    });
  }
  env::Time deadline = env::Time::Never();
  while (std::ranges::any_of(endpoints, &AskedEndpoint::busy) && loop.Now() < deadline) {
    loop.RunTurn(std::min(kGrace, deadline - loop.Now()));
    if (std::ranges::any_of(endpoints, &AskedEndpoint::answered))
      deadline = std::min(deadline, loop.Now() + kGrace);
  }
  std::vector<Inquiry::Answer> answers;
  answers.reserve(endpoints.size());
  for (const AskedEndpoint& endpoint : endpoints)
    answers.push_back({endpoint.client.endpoint().text, endpoint.message});
  // Without an answer, the errors are shown in this order.
  if (std::ranges::none_of(endpoints, &AskedEndpoint::answered)) {
    std::stable_partition(answers.begin(), answers.end(), [](const Inquiry::Answer& answer) {
      return IsRefusedByServer(answer.message.status());
    });
  }
  return answers;
}

}  // namespace

std::string Redrawn(const std::string& screen, size_t rows) {
  std::vector<std::string_view> lines = Split(screen, '\n');
  lines.pop_back();
  if (rows > 1 && lines.size() >= rows) {
    lines.resize(rows - 1);
    lines.back() = "... (a taller window shows more)";
  }
  std::string out = "\x1b[H";
  for (const std::string_view line : lines) out.append("\x1b[2K").append(line) += '\n';
  return out + "\x1b[J";
}

Result<int> Inquire(const frontend::Invocation& call, const Inquiry& inquiry) {
  auto options = client::ReadOptions(call);
  if (!options.ok()) return options.status();
  // The client's own login would need a majority.
  cairnpb::ReportRequest login;
  login.set_user(std::exchange(options->user, {}));
  login.set_password(std::exchange(options->password, {}));

  env::posix::RealEnv real;
  env::posix::Loop& loop = real.loop();
  const auto dialer = client::Dialer::Create(real.env(), *std::move(options));
  if (!dialer.ok()) return dialer.status();
  std::list<AskedEndpoint> endpoints;
  for (const membership::Url& url : (*dialer)->options().endpoints)
    endpoints.emplace_back(**dialer, url);
  while (true) {
    const env::Time next = loop.Now() + monitor::Monitor::kTick;
    auto answers =
        AskAll(loop, endpoints, inquiry.method, login.SerializeAsString() + inquiry.request);
    const std::optional<size_t> rows = env::posix::TerminalRows();
    const bool terminal = rows && call.Variable("TERM") != "dumb";
    const bool colour = terminal && call.Variable("NO_COLOR").empty();
    auto [text, exit_status] = inquiry.show(answers, colour, loop.UnixNanos() / 1'000'000);
    if (call.On("watch") && !inquiry.json) text = terminal ? Redrawn(text, *rows) : text + "\n";
    std::fputs(text.c_str(), stdout);
    // If a login is missing or wrong, asking again will not help.
    const bool refused = std::ranges::none_of(endpoints, &AskedEndpoint::answered) &&
                         std::ranges::any_of(endpoints, &AskedEndpoint::refused);
    if (std::fflush(stdout) != 0 || !call.On("watch") || refused) return exit_status;
    while (loop.Now() < next) loop.RunTurn(next - loop.Now());
  }
}

}  // namespace cairn::status
