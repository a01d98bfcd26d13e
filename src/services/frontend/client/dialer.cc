#include "src/services/frontend/client/dialer.h"

#include "src/net/tls/network.h"
#include "src/services/frontend/command.h"

namespace cairn::client {

Result<std::unique_ptr<Dialer>> Dialer::Create(const env::Env& env, Options options) {
  tls::Settings settings;
  settings.ca_file = options.ca_file;
  settings.client_cert_file = options.cert_file;
  settings.client_key_file = options.key_file;
  settings.self_signed = !options.verify_server;
  std::unique_ptr<Dialer> dialer(new Dialer(env, std::move(options)));
  for (const auto& [protocol, to] :
       {std::pair("h2", &dialer->grpc_), std::pair("http/1.1", &dialer->http_)}) {
    settings.protocols = {protocol};
    auto network = tls::Wrap(env, settings);
    if (!network.ok()) return frontend::WithClientFlags(network.status());
    *to = *std::move(network);
  }
  return dialer;
}

std::unique_ptr<env::Stream> Dialer::DialGrpc(const membership::Url& endpoint) {
  return grpc_->Connect(endpoint.ToAddress());
}

std::unique_ptr<env::Stream> Dialer::DialHttp(const membership::Url& endpoint) {
  return http_->Connect(endpoint.ToAddress());
}

}  // namespace cairn::client
