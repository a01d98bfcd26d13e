#include "src/services/s3/link/proxy.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <utility>

#include "src/base/invalid.h"
#include "src/cluster/membership/ip_address.h"
#include "src/services/frontend/client/http_fetch.h"
#include "src/services/s3/link/variables.h"
#include "src/services/s3/protocol/client.h"
#include "src/services/s3/protocol/encoding.h"

namespace cairn::s3 {
namespace {

// An item of NO_PROXY is "*", a network, an address or a domain. The last two may have a port.
bool Exempts(std::string_view item, const membership::Url& server) {
  if (item == "*") return true;
  const size_t colon = item.rfind(':');
  if (item.find("]:") != std::string_view::npos || std::ranges::count(item, ':') == 1) {
    if (item.substr(colon + 1) != server.port) return false;
    item = item.substr(0, colon);
  }
  if (item.starts_with('[')) item = item.substr(1, item.size() - 2);
  if (const std::string address = membership::IpAddressBytes(server.host); !address.empty())
    return membership::IsInNetwork(address, membership::IpNetworkBytes(item));
  item.remove_prefix(std::min(item.find_first_not_of("*."), item.size()));
  return absl::AsciiStrToLower("." + server.host)
      .ends_with(absl::AsciiStrToLower("." + std::string(item)));
}

class Tunnel final : public env::Stream, private env::StreamHandler {
 public:
  Tunnel(const env::Address& server, const Proxy& proxy, env::Network& network)
      : inner_(network.Connect(proxy.url.ToAddress())),
        unsent_(absl::StrCat("CONNECT ", server.text, " HTTP/1.1\r\nhost: ", server.text, "\r\n",
                             proxy.login, "\r\n")) {}

  void Start(env::StreamHandler* handler) override {
    handler_ = handler;
    inner_->Start(this);
  }
  size_t Write(std::span<const std::string_view> pieces) override {
    return open_ ? inner_->Write(pieces) : 0;
  }
  void SetReading(bool on) override {
    if (open_) inner_->SetReading(on);
  }
  std::string PeerName() const override { return inner_->PeerName(); }

 private:
  void OnConnected() override { OnWritable(); }
  void OnWritable() override {
    if (open_ && handler_ != nullptr) return handler_->OnWritable();
    const std::string_view rest = unsent_;
    unsent_.erase(0, inner_->Write({&rest, 1}));
  }
  void OnData(std::string_view bytes) override {
    if (handler_ == nullptr) return;
    if (open_) return handler_->OnData(bytes);
    // In TLS the client speaks first, so nothing follows the head of a success.
    reader_.Feed(bytes);
    if (reader_.failed()) return OnClosed({StatusCode::kUnavailable, "the proxy speaks no HTTP"});
    if (!reader_.done()) return;
    const int status = reader_.answer().status;
    open_ = status / 100 == 2;
    if (open_) return handler_->OnConnected();
    OnClosed({StatusCode::kUnavailable, absl::StrCat("the proxy answers with status ", status)});
  }
  void OnClosed(const Status& why) override {
    if (handler_ != nullptr) std::exchange(handler_, nullptr)->OnClosed(why);
  }

  const std::unique_ptr<env::Stream> inner_;
  std::string unsent_;
  AnswerReader reader_{http::AnswerOptions{.head_request = true}};
  env::StreamHandler* handler_ = nullptr;  // null again after its last event
  bool open_ = false;
};

}  // namespace

bool IsThisMachine(const std::string& host) {
  const std::string address = membership::IpAddressBytes(host);
  return absl::AsciiStrToLower(host) == "localhost" || (address.size() == 4 && address[0] == 127) ||
         address == membership::IpAddressBytes("::1");
}

Result<std::optional<Proxy>> ProxyFor(const membership::Url& server,
                                      std::span<const std::string> variables) {
  const std::string name = server.tls() ? "HTTPS_PROXY" : "HTTP_PROXY";
  std::string text = FirstVariable(variables, {name, absl::AsciiStrToLower(name)});
  const std::string exempt = FirstVariable(variables, {"NO_PROXY", "no_proxy"});
  const auto exempts = [&](std::string_view item) { return Exempts(item, server); };
  if (text.empty() || IsThisMachine(server.host) || std::ranges::any_of(SplitList(exempt), exempts))
    return std::optional<Proxy>();
  if (text.starts_with("http://")) text.erase(0, 7);
  const bool is_http = text.find("://") == std::string::npos;
  std::string login;
  if (const size_t at = text.rfind('@'); at != std::string::npos) {
    const std::string user = text.substr(0, at);
    login = "proxy-authorization: Basic " +
            Base64(PercentDecoded(user, UrlPart::kPath).value_or(user)) + "\r\n";
    text.erase(0, at + 1);
  }
  const Result<client::WebUrl> url = client::ParseWebUrl("http://" + text);
  // The message leaves out the value, which may have a password.
  if (!is_http || !url.ok())
    return Invalid(name + " must be like http://HOST:PORT, or NO_PROXY must name " + server.host);
  return std::optional(Proxy{url->server, login});
}

std::unique_ptr<env::Stream> TunnelTo(const env::Address& server, const Proxy& proxy,
                                      env::Network& network) {
  return std::make_unique<Tunnel>(server, proxy, network);
}

}  // namespace cairn::s3
