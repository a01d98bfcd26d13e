#include "src/services/zookeeper/wiring/ports.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/services/common/quota.h"

namespace cairn::zookeeper {

Result<std::unique_ptr<Ports>> Ports::Open(const env::Env& env, member::Host& host, NodeId self,
                                           const Settings& settings, const Limits& limits) {
  auto ports = std::make_unique<Ports>();
  Admin& admin = ports->admin_;
  admin = {settings.admin, settings.options, [&host] { return host.wal().stats().retained_bytes; }};
  admin.options.max_connections = std::min(admin.options.max_connections, limits.connections);
  // A client with the largest requests and replies must fit.
  admin.options.memory_bytes = std::max(limits.memory_bytes, 8 * admin.options.max_frame_bytes);

  HostedFrontEndOptions options{
      .self = self,
      .options = admin.options,
      .advertise = settings.advertise,
      .words = [&admin](std::string_view word,
                        Facts& facts) { return AnswerWord(word, admin, facts); },
      .quota_bytes =
          settings.quota_bytes != 0 ? settings.quota_bytes : frontend::kDefaultQuotaBytes};
  options.listen = settings.listen;
  auto front_end = HostedFrontEnd::Make(env, host, std::move(options));
  if (!front_end.ok()) return front_end.status();
  ports->front_end_ = *std::move(front_end);
  if (Status s = ports->ServePages(env, settings.listen_pages, limits.pages); !s.ok()) return s;
  return ports;
}

Status Ports::ServePages(const env::Env& env, const std::vector<env::Address>& addresses,
                         const http::Options& options) {
  if (addresses.empty()) return OkStatus();
  pages_ = AdminServer::Create(env, options, admin_, front_end_->facts());
  for (const env::Address& address : addresses) {
    const auto bound = pages_->Listen(address);
    if (!bound.ok()) return bound.status();
    log::Info("serving ZooKeeper's admin pages", {{"address", bound->text}});
  }
  return OkStatus();
}

}  // namespace cairn::zookeeper
