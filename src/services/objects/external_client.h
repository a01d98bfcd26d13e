// ExternalClient: how a process that is not a member, a data node or a worker, finds the members
// and opens its own ports, for data and for metrics.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/membership/url.h"
#include "src/env/env.h"
#include "src/env/log_limit.h"
#include "src/net/http/server.h"
#include "src/net/tls/settings.h"
#include "src/objects/chain/data_node.h"
#include "src/objects/remote/token.h"
#include "src/services/frontend/command.h"
#include "src/services/frontend/config/address.h"
#include "src/services/frontend/metrics_text.h"
#include "src/services/objects/node_renewal.h"

namespace cairn::config {
class Reader;
}  // namespace cairn::config

namespace cairn::objects {

struct ExternalClientFlags {
  std::string listen_flag;  // its name, for errors
  std::optional<membership::Url> listen;
  std::optional<membership::Url> advertise;
  tls::Settings tls;  // if it is self-signed, its files have no names yet
  std::string pki_dir;
  std::string own_member;  // the address of a member on this machine; may be empty
  std::vector<membership::Url> metrics;
};

frontend::FlagGroup NodeFlags();
frontend::FlagGroup PeerTlsFlags();
// Lets `read` take the call's flags, and then those of --config-file, by the rules of `cairn server`.
// Returns the first error.
Status ReadAsSettings(env::FileSystem& files, const frontend::Invocation& call,
                      config::Runs process,
                      const std::function<void(config::Reader&, const config::FlagValues&)>& read);
// Reads the two named flags, and those of both groups above.
ExternalClientFlags ReadExternalClientFlags(config::Reader& reader, const std::string& listen_flag,
                                            const std::string& advertise_flag);
// InvalidArgument says what is wrong with --token.
Result<Token> ReadToken(env::FileSystem& files, const std::string& path);

class ExternalClient {
 public:
  static constexpr env::Duration kWatchInterval = env::milliseconds(500);

  // `folder` is this process's alone.
  ExternalClient(const env::Env& env, ExternalClientFlags flags, Token token, std::string folder);

  // Call this once, before all else.
  Status Open(std::function<void(frontend::MetricsText*)> more_metrics);
  // Calls `begin` once others would accept its certificate, perhaps inside this call. With --pki-dir and
  // a new address, it asks the members for another first. An error says why it gets none.
  void WhenCertified(std::function<void(const Status&)> begin);
  // With the data port's TLS.
  env::Env env() const { return {env_.executor, env_.files, *network_}; }
  // It also has the members that the last run knew.
  const Token& token() const { return token_; }

  void NoteMembers(const std::vector<env::Address>& addresses);
  // Returns the address by which others reach it. `own_host` is that of the Contact.
  Result<env::Address> Listen(DataNode& server, const std::string& own_host) const;
  // Call it once in each kWatchInterval, with the status of the link to the members. It logs a
  // lasting error. It returns one that is final: a refusal before the process has `joined`.
  Status Judge(const Status& link, bool joined);

 private:
  Status ServeMetrics(std::function<void(frontend::MetricsText*)> more);

  const env::Env env_;
  const ExternalClientFlags flags_;
  Token token_;
  const std::string folder_;
  const bool secure_;
  std::string members_;     // as their file has them
  bool had_member_ = true;  // at the last poll
  env::LogLimit waiting_;
  std::unique_ptr<env::Network> network_;
  bool serves_ = false;
  std::optional<NodeRenewal> renewal_;
  std::unique_ptr<http::Server> metrics_;
};

}  // namespace cairn::objects
