// `cairn pair` (docs/using/survive.md#cairn-pair).
#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/env/posix/guard/names.h"
#include "src/env/posix/limits.h"
#include "src/env/posix/real_env.h"
#include "src/env/posix/replay/replayable.h"
#include "src/env/posix/replay/replayed_child.h"
#include "src/env/posix/signals.h"
#include "src/net/tls/network.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/config/values.h"
#include "src/services/primary/pair/port.h"
#include "src/services/primary/wiring/arguments.h"
#include "src/services/primary/wiring/pair_log_command.h"
#include "src/services/primary/wiring/service.h"

namespace cairn::primary {
namespace {

// POSIX fixes these numbers.
constexpr int kSigint = 2;
constexpr int kSigterm = 15;

class ChildProgram final : public Program {
 public:
  ChildProgram(std::unique_ptr<env::posix::ReplayedChild> child, std::string_view save_line)
      : child_(std::move(child)), save_line_(save_line) {}
  void Send(std::string_view line, int64_t time, size_t max_answer_bytes) override {
    // A program that has saved its state is replaced, so it may end.
    const bool saves = !save_line_.empty() && line == save_line_;
    child_->Send(line, time, max_answer_bytes, /*hasty=*/saves);
  }
  Status CheckReplayable() override { return env::posix::CheckReplayable(child_->pid()); }

 private:
  const std::unique_ptr<env::posix::ReplayedChild> child_;
  const std::string_view save_line_;
};

struct PairSettings {
  PairOptions options;
  std::vector<membership::Url> listen;
  tls::Settings tls;          // of the port
  tls::Settings passing_tls;  // of the way to the primary's port
};

Result<membership::Url> ReadPairUrl(std::string_view text) {
  const bool has_scheme = text.find("://") != std::string_view::npos;
  return membership::ParseUrl((has_scheme ? "" : "http://") + std::string(text));
}

Status ReadUrls(const frontend::Invocation& call, PairSettings* to) {
  const std::string list = call.Get("listen-urls");
  for (const std::string_view text : SplitList(list)) {
    auto url = ReadPairUrl(text);
    if (!url.ok()) return url.status();
    to->listen.push_back(*std::move(url));
  }
  if (to->listen.empty()) return Invalid("--listen-urls names no URL");
  to->tls.cert_file = call.Get("listen-cert");
  to->tls.key_file = call.Get("listen-key");
  const bool secure = std::ranges::any_of(to->listen, &membership::Url::tls);
  if (to->tls.cert_file.empty() == secure || to->tls.key_file.empty() == secure)
    return Invalid("an https:// URL in --listen-urls, --listen-cert and --listen-key go together");
  const auto advertised =
      ReadPairUrl(call.Has("advertise-url") ? call.Get("advertise-url") : to->listen.front().text);
  if (!advertised.ok()) return advertised.status();
  if (advertised->port == "0") return Invalid("the other copies cannot find port 0; choose a port");
  const bool any = advertised->host == "0.0.0.0" || advertised->host == "::";
  const std::string scheme = advertised->tls() ? "https://" : "http://";
  to->options.url =
      any ? scheme + env::posix::HostName() + ":" + advertised->port : advertised->text;
  return OkStatus();
}

Result<PairSettings> ReadPairSettings(const frontend::Invocation& call,
                                      const Arguments& arguments) {
  PairSettings to;
  PairOptions& options = to.options;
  options.name = call.operands.front();
  const auto plain = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-' || c == '_' || c == '.';
  };
  if (options.name.empty() || options.name.size() > 200 ||
      !std::ranges::all_of(options.name, plain))
    return Invalid("the name of a pair has 1 to 200 letters, digits, dots, dashes and underscores");
  options.lease_time = arguments.lease_time;
  options.save_line = call.Get("save-line");
  if (call.Has("save-line") &&
      (Trim(options.save_line).empty() || ObjectionTo(options.save_line, ""))) {
    return Invalid("--save-line must be one line of text, such as SAVE");
  }
  if (call.Has("save-every")) {
    const std::optional<int64_t> count = config::ParseInteger(call.Get("save-every"));
    if (!count || *count < 1) return Invalid("--save-every is a number of requests, at least 1");
    if (options.save_line.empty()) return Invalid("--save-every needs --save-line");
    options.save_every = static_cast<uint64_t>(*count);
  }
  const auto timeout = ReadTime(call, "answer-timeout");
  if (!timeout.ok()) return timeout.status();
  options.answer_timeout = *timeout;
  if (Status s = ReadUrls(call, &to); !s.ok()) return s;
  to.tls.protocols = {"h2", "http/1.1"};
  to.passing_tls.ca_file = arguments.cluster.ca_file;
  to.passing_tls.self_signed = !arguments.cluster.verify_server;
  to.passing_tls.protocols = {"h2"};
  return to;
}

int ServePair(const Arguments& arguments, const PairSettings& settings,
              const env::posix::ChildOptions& child) {
  using frontend::Complain;
  const uint64_t open_files = env::posix::RaiseOpenFileLimit();
  env::posix::RealEnv real;
  env::posix::Loop& loop = real.loop();
  const auto dialer = client::Dialer::Create(real.env(), arguments.cluster);
  if (!dialer.ok()) return Complain(dialer.status().message(), frontend::kBadCommandLine);
  const auto network = tls::Wrap(real.env(), settings.tls);
  if (!network.ok()) {
    return Complain(
        absl::StrReplaceAll(network.status().message(),
                            {{"--cert-file", "--listen-cert"}, {"--key-file", "--listen-key"}}),
        frontend::kBadCommandLine);
  }
  const auto passing = tls::Wrap(real.env(), settings.passing_tls);
  if (!passing.ok()) return Complain(passing.status().message(), frontend::kBadCommandLine);
  const StartProgram start = [&](const Seed& seed, int64_t time,
                                 Program::OnAnswer on_answer) -> Result<std::unique_ptr<Program>> {
    auto started = env::posix::ReplayedChild::Start(loop, child, seed, time, std::move(on_answer));
    if (!started.ok()) return started.status();
    return std::unique_ptr<Program>(
        std::make_unique<ChildProgram>(*std::move(started), settings.options.save_line));
  };

  // The order matters: signals are blocked before a name lookup starts a thread.
  std::optional<Pair> pair;
  const env::posix::SignalWatcher signals(loop, {kSigint, kSigterm}, [&](int) { pair->Stop(); });
  Store store(**dialer, arguments.lease_time, TellUser);
  std::unique_ptr<http::Server> port;
  Status outcome;
  pair.emplace(env::Env{loop, real.env().files, **passing}, store, settings.options, start,
               TellUser, [&](const Status& why) {
                 outcome = why;
                 port->Shutdown(env::milliseconds(200), [&loop] { loop.Stop(); });
               });
  // A copy without a login needs no gate: it can commit a request only while the store is open.
  std::unique_ptr<Gate> gate;
  if (!arguments.cluster.user.empty() || !arguments.cluster.cert_file.empty())
    gate = std::make_unique<Gate>(store, settings.options);
  port = NewPort({loop, real.env().files, **network}, *pair, gate.get(), open_files);
  for (const membership::Url& url : settings.listen) {
    if (outcome.ok()) outcome = port->Listen(url.ToAddress()).status();
  }
  if (outcome.ok()) loop.Run();
  port.reset();
  pair.reset();
  return outcome.ok() ? 0 : Complain(outcome.message(), frontend::kFailed);
}

Result<int> RunPair(const frontend::Invocation& invocation) {
  using frontend::Complain;
  const Result<Arguments> arguments = ReadArguments(invocation);
  if (!arguments.ok()) return arguments.status();
  const Result<PairSettings> settings = ReadPairSettings(invocation, *arguments);
  if (!settings.ok()) return settings.status();

  const auto program =
      env::posix::FindExecutable(invocation.program.front(), arguments->search_path);
  if (!program.ok()) return CannotStart(program.status());
  if (Status s = env::posix::CheckReplayable(*program, arguments->search_path); !s.ok())
    return CannotStart(s);
  if (Status s = env::posix::SwitchOffAddressRandomization(); !s.ok())
    TellUser(s.message() + ". Answers that depend on addresses will differ between the copies");
  const auto guardian = env::posix::Guardian::Start();
  if (!guardian.ok()) return Complain(guardian.status().message(), frontend::kFailed);

  env::posix::ChildOptions child;
  child.program = *program;
  child.argv = invocation.program;
  child.environment = env::posix::ReplayEnvironment(invocation.environment);
  child.guardian = guardian->get();
  return ServePair(*arguments, *settings, child);
}

}  // namespace

frontend::Command PairCommand() {
  return {
      "pair",
      frontend::Task::kPrograms,
      "run a program with backups that have the same memory",
      R"(Runs a program so that its memory survives its machine. Start this on two machines or
more, with all members in --endpoints. The program answers each line on stdin with one line on
stdout. Clients POST a line to any copy. If the store has logins, they need one too, as with `curl -u`.

The primary logs each line with its time, and the backups replay them. The program must be linked
dynamically, and use no threads, timers, files or sockets. See docs/using/survive.md#cairn-pair.)",
      {{"", "NAME -- PROGRAM", "", RunPair},
       {"log", "NAME", "print the requests since the last checkpoint, with numbers", RunLogVerb},
       {"skip", "NAME NUMBER",
        "drop a request that crashes every copy, and lose its effect; stop all copies first",
        RunLogVerb}},
      {{"",
        {{"ttl", "TIME", "how long a backup waits after a crash of the primary", "5s"},
         kStoreFlag}},
       {"pair",
        {{"listen-urls", "URLS", "where clients and other copies connect", "http://127.0.0.1:7000"},
         {"listen-cert", "FILE",
          "the certificate for an https:// URL; the other copies check it with --cacert"},
         {"listen-key", "FILE", "the private key of that certificate"},
         {"advertise-url", "URL",
          "where the other copies reach this one; default: the first of --listen-urls, with this "
          "machine's name for 0.0.0.0"},
         {"save-line", "LINE",
          "the line that the program answers with its state; its first line is then such a state, "
          "or empty. Without this, the log is never cut"},
         {"save-every", "N",
          "the requests between two checkpoints; fewer if they reach 64 MiB, more for a big state",
          "100000"},
         {"answer-timeout", "TIME", "how long the program may take for a line", "5s"}},
        "With a program"},
       {"log", {client::kJsonFlag}},
       {"skip", {client::kYesFlag}},
       client::ConnectionFlags()},
      "cairn pair tickets --listen-urls=http://0.0.0.0:7000 -- python3 tickets.py",
      R"(0 after SIGTERM or SIGINT. 1 if this copy cannot go on, for example because it answers
differently. 126 if the program cannot be replayed. 127 if it is not found. 2 if a flag is wrong.)"};
}

}  // namespace cairn::primary
