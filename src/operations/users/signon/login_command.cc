#include "src/operations/users/signon/login_command.h"

#include <absl/strings/str_replace.h>

#include <boost/json/serialize.hpp>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/retry.h"
#include "src/base/rotation.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/pipe.h"
#include "src/env/posix/real_env.h"
#include "src/net/http/server.h"
#include "src/operations/users/account/host_login_command.h"
#include "src/operations/users/signon/messages.h"
#include "src/services/frontend/client/dialer.h"
#include "src/services/frontend/client/from_file.h"
#include "src/services/frontend/client/http_fetch.h"
#include "src/services/frontend/client/output.h"

namespace cairn::signon {
namespace {

constexpr env::Duration kWaitForPerson = std::chrono::minutes(10);
// What the member may wait for the provider and the stores, on top of --command-timeout.
constexpr env::Duration kWaitForProvider = env::seconds(20);
constexpr env::Duration kLongestTurn = env::milliseconds(100);

class LoginClient {
 public:
  LoginClient(env::posix::RealEnv& real, client::Dialer& dialer) : real_(real), dialer_(dialer) {}

  Result<Json> WithToken(const std::string& path) {
    const auto pipe = env::posix::Pipe::Open(path, env::posix::Pipe::Direction::kIn);
    if (!pipe.ok()) return Invalid("--token-file: " + pipe.status().message());
    std::string token(24 << 10, '\0');
    const Result<size_t> size = (*pipe)->Read(token);
    if (!size.ok()) return size.status();
    token.resize(*size);
    return Ask("token", {{"token", token}});
  }

  // The code flow for native programs (RFC 8252): the browser comes back to a port on loopback.
  Result<Json> WithBrowser(const std::string& provider, const std::string& port) {
    const auto own = membership::ParseUrl("http://127.0.0.1:" + port);
    if (!own.ok()) return Invalid("--port must be a number up to 65535");
    const auto server = http::Server::Create(real_.env(), {});
    server->HandleHttp("/callback", std::bind_front(&LoginClient::OnCallback, this));
    const Result<env::Address> bound = server->Listen(own->ToAddress());
    if (!bound.ok())
      return Status(StatusCode::kUnavailable, bound.status().message() + "; choose another --port");
    Form form = {{"provider", provider}, {"redirect_uri", "http://" + bound->text + "/callback"}};
    Result<Json> begun = Ask("begin", form);
    if (!begun.ok()) return begun;
    state_ = TextOf(*begun, "state");
    const std::string url = TextOf(*begun, "url");
    if (const auto checked = client::ParseWebUrl(url); !checked.ok()) return checked.status();
    frontend::Complain("to sign on, open " + url, 0);

    const env::Time deadline = real_.env().executor.NowExact() + kWaitForPerson;
    while (returned_.empty() && real_.env().executor.NowExact() < deadline)
      real_.loop().RunTurn(kLongestTurn);
    if (returned_.empty())
      return Status(StatusCode::kDeadlineExceeded, "nobody has signed on within 10 minutes");
    if (!TextOf(returned_, "error").empty())
      return Status(StatusCode::kPermissionDenied,
                    "the provider says " + ProvidersReason(returned_));
    form.emplace_back("verifier", TextOf(*begun, "verifier"));
    for (const char* name : {"code", "iss"}) form.emplace_back(name, TextOf(returned_, name));
    return Ask("finish", form);
  }

 private:
  // Any page can send the browser here, but only the provider knows the state.
  void OnCallback(const http::HttpRequest& request, http::HttpCall call) {
    Form query = ParseForm(request.query);
    if (state_.empty() || TextOf(query, "state") != state_)
      return call.Reply(400, "text/plain",
                        "This is not the sign-on that `cairn login` waits for.\n");
    returned_ = std::move(query);
    call.Reply(200, "text/plain", "You can close this page, and go back to the terminal.\n");
  }

  Result<http::ClientAnswer> Post(const membership::Url& endpoint, const char* route,
                                  const Form& form) {
    const Result<client::WebUrl> url = client::ParseWebUrl(endpoint.text);
    const client::HttpFetch::Request request{
        .host = url.ok() ? url->host : "localhost",
        .path = std::string(kRoutes) + route,
        .token = {},
        .timeout = dialer_.options().command_timeout + kWaitForProvider,
        .content_type = kFormType,
        .body = EncodeForm(form)};
    std::optional<Result<http::ClientAnswer>> answer;
    const auto fetch = std::make_unique<client::HttpFetch>(
        real_.env().executor, dialer_.DialHttp(endpoint), request,
        [&](Result<http::ClientAnswer> got) { answer = std::move(got); });
    while (!answer) real_.loop().RunTurn(kLongestTurn);
    return *std::move(answer);
  }

  // Goes on to the next member unless one has judged the request.
  Result<Json> Ask(const char* route, const Form& form) {
    EndpointErrors errors;
    for (rotation_.ResetFailures(); rotation_.failed_rounds() == 0; rotation_.FailOver()) {
      const membership::Url& endpoint = rotation_.current();
      const Result<http::ClientAnswer> answer = Post(endpoint, route, form);
      if (!answer.ok()) {
        const Status why = frontend::WithClientFlags(answer.status());
        errors.Note(rotation_.index(),
                    {why.code(), why.reason(), endpoint.text + ": " + why.message()});
        continue;
      }
      Json document = ParseJson(answer->body);
      if (answer->status == 200 && !document.empty()) return document;
      std::string why = TextOf(document, "error");
      if (why.empty()) {
        why = endpoint.text + " offers no sign-on; name a member's client port, or upgrade it";
      } else if (answer->status < 500) {
        return Status(StatusCode::kUnavailable, why);
      }
      errors.Note(rotation_.index(), {StatusCode::kFailedPrecondition, why});
    }
    return Status(StatusCode::kUnavailable, errors.Text());
  }

  env::posix::RealEnv& real_;
  client::Dialer& dialer_;
  Rotation<membership::Url> rotation_{dialer_.options().endpoints};
  std::string state_;
  Form returned_;
};

std::string ExportsOf(const Json& credentials) {
  std::string lines;
  for (const auto& [variable, field] :
       {std::pair("ETCDCTL_USER", "user"), std::pair("ETCDCTL_PASSWORD", "password"),
        std::pair("AWS_ACCESS_KEY_ID", "access_key_id"),
        std::pair("AWS_SECRET_ACCESS_KEY", "secret_access_key"),
        std::pair("AWS_SESSION_TOKEN", "session_token")}) {
    const std::string value = absl::StrReplaceAll(TextOf(credentials, field), {{"'", "'\\''"}});
    lines.append("export ").append(variable).append("='").append(value).append("'\n");
  }
  return lines;
}

Result<int> RunLogin(const frontend::Invocation& call) {
  const bool at_host = !call.operands.empty();
  for (const std::string flag :
       {"fingerprint", "access-key", "provider", "port", "token-file", "json"}) {
    const bool needs_host = flag == "fingerprint" || flag == "access-key";
    if (call.Has(flag) && needs_host != at_host)
      return Invalid("--" + flag +
                     (at_host ? " is for a sign-on; leave out HOST" : " needs a HOST"));
  }
  if (at_host) return account::LogInAtHost(call);
  const Result<client::Options> options = client::ReadOptionsWithoutFileLogin(call);
  if (!options.ok()) return options.status();
  env::posix::RealEnv real;
  const auto dialer = client::Dialer::Create(real.env(), *options);
  if (!dialer.ok()) return dialer.status();
  LoginClient login(real, **dialer);
  const Result<Json> credentials = call.Has("token-file")
                                       ? login.WithToken(call.Get("token-file"))
                                       : login.WithBrowser(call.Get("provider"), call.Get("port"));
  if (!credentials.ok()) return client::Finish(credentials.status());
  if (call.On("json")) return client::Finish(boost::json::serialize(*credentials) + '\n');
  frontend::Complain("signed on as " + Quoted(TextOf(*credentials, "user")) + " until " +
                         monitor::Printable(TextOf(*credentials, "expiration")),
                     0);
  return client::Finish(ExportsOf(*credentials));
}

}  // namespace

frontend::Command LoginCommand() {
  return {
      "login",
      frontend::Task::kCluster,
      "get a client file, or sign on with OpenID Connect",
      R"(With HOST, it writes ~/.config/cairn/client.yml, which all later commands read. It first
checks the member by --fingerprint or --cacert, or else by the system's CAs. With --user, it then trades
the password for a certificate. See docs/operating/client-file.md.

Without HOST, it signs on. It shows an address to open in a browser on this machine. Then it prints a temporary password
and access key, as variables for the shell. cairn, etcdctl and S3's clients read them.
The members need --oidc-file. See docs/operating/sign-on.md.)",
      {{"", "[HOST]", "", RunLogin}},
      {{"",
        {{"fingerprint", "SHA256",
          "that of the cluster's CA, as `cairn cert fingerprint` prints it"},
         {"access-key", "", "also make an access key, for jobs and the other commands that use S3"},
         {"provider", "NAME", "the provider to use, if there are several"},
         {"port", "PORT", "the browser returns to http://127.0.0.1:PORT/callback", "2378"},
         {"token-file", "FILE", "use this token of a provider, and no browser"},
         client::kJsonFlag}},
       client::ConnectionFlags()},
      "cairn login m1 --user anna --cacert ca.pem\neval \"$(cairn login)\""};
}

}  // namespace cairn::signon
