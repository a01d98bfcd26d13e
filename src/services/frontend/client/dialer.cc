#include "src/services/frontend/client/dialer.h"

#include "src/env/worker.h"
#include "src/net/tls/network.h"
#include "src/services/frontend/command.h"
#include "src/services/frontend/login/live_file.h"

namespace cairn::client {

Result<std::unique_ptr<Dialer>> Dialer::Create(const env::Env& env, Options options) {
  std::unique_ptr<Dialer> dialer(new Dialer(env, std::move(options)));
  for (const auto& [protocol, to] :
       {std::pair("h2", &dialer->grpc_), std::pair("http/1.1", &dialer->http_)}) {
    auto network = dialer->NetworkFor(protocol);
    if (!network.ok()) return network.status();
    *to = *std::move(network);
  }
  if (const std::shared_ptr<LiveFile>& file = dialer->options_.file) {
    dialer->follows_file_ = dialer->options_.endpoints == file->state().file.endpoints;
    dialer->refresh_.Every(env::seconds(1),
                           [self = dialer.get()] { self->RefreshIfDue(/*failing=*/false); });
  }
  return dialer;
}

Result<std::unique_ptr<env::Network>> Dialer::NetworkFor(const char* protocol) const {
  tls::Settings settings;
  settings.ca_file = options_.ca_file;
  settings.client_cert_file = options_.cert_file;
  settings.client_key_file = options_.key_file;
  settings.self_signed = !options_.verify_server;
  settings.protocols = {protocol};
  env::FileSystem& files = options_.file != nullptr ? options_.file->files() : env_.files;
  auto network = tls::Wrap({env_.executor, files, env_.network}, settings);
  if (!network.ok()) return frontend::WithClientFlags(network.status());
  return network;
}

void Dialer::RefreshIfDue(bool failing) {
  LiveFile* const file = options_.file.get();
  if (file == nullptr || refreshing_) return;
  // Another dialer of this process may have refreshed it.
  const auto follow = [this](const LiveFile::State& state) {
    refreshing_ = false;
    if (follows_file_) options_.endpoints = state.file.endpoints;
  };
  if (!file->IsDue(env_.executor.BootTime(), failing)) return follow(file->state());
  if (refresher_ == nullptr)
    refresher_ = env_.executor.NewWorker("login", env::Priority::kOrdinary);
  refreshing_ = true;
  env::OnWorker(
      *refresher_, [file] { return file->Refresh(); }, follow);
}

std::unique_ptr<env::Stream> Dialer::DialGrpc(const membership::Url& endpoint) {
  return grpc_->Connect(endpoint.ToAddress());
}

std::unique_ptr<env::Stream> Dialer::DialHttp(const membership::Url& endpoint) {
  return http_->Connect(endpoint.ToAddress());
}

}  // namespace cairn::client
