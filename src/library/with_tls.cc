// Implements cairn/tls.h and cairn/raft_tls.h.
#include <algorithm>
#include <utility>

#include "cairn/raft_tls.h"
#include "cairn/tls.h"
#include "src/base/invalid.h"
#include "src/library/c_common.h"
#include "src/library/tls.h"
#include "src/net/tls/network.h"

namespace cairn {
namespace {

class AlwaysSecure final : public env::Network {
 public:
  explicit AlwaysSecure(std::unique_ptr<env::Network> inner) : inner_(std::move(inner)) {}

  Result<std::unique_ptr<env::Listener>> Listen(const env::Address& address,
                                                AcceptHandler accept) override {
    return inner_->Listen(Secure(address), std::move(accept));
  }
  std::unique_ptr<env::Stream> Connect(const env::Address& address) override {
    return inner_->Connect(Secure(address));
  }

 private:
  static env::Address Secure(const env::Address& address) {
    return {std::string(tls::kPrefix) + address.text};
  }

  const std::unique_ptr<env::Network> inner_;
};

// Errors of src/net/tls name the server's flags.
std::string WithFieldNames(std::string message) {
  for (const std::string_view flag : {"--cert-file", "--key-file", "--trusted-ca-file"}) {
    std::string field(flag.substr(2));
    std::ranges::replace(field, '-', '_');
    for (size_t at = 0; (at = message.find(flag, at)) != std::string::npos;) {
      message.replace(at, flag.size(), field);
    }
  }
  return message;
}

class TlsOfFiles final : public Tls {
 public:
  explicit TlsOfFiles(TlsFiles files) {
    settings_.cert_file = std::move(files.cert_file);
    settings_.key_file = std::move(files.key_file);
    settings_.ca_file = std::move(files.trusted_ca_file);
    settings_.min_version = tls::Version::kTls13;
  }

  Result<std::unique_ptr<env::Network>> Wrap(const env::Env& plain) const override {
    // Without an authority, anybody could connect.
    if (settings_.cert_file.empty() || settings_.key_file.empty() || settings_.ca_file.empty()) {
      return Invalid("TLS needs all of cert_file, key_file and trusted_ca_file");
    }
    auto wrapped = tls::Wrap(plain, settings_);
    if (!wrapped.ok()) return Invalid(WithFieldNames(wrapped.status().message()));
    return std::unique_ptr<env::Network>(std::make_unique<AlwaysSecure>(*std::move(wrapped)));
  }

 private:
  tls::Settings settings_;
};

}  // namespace

std::shared_ptr<const Tls> MakeTls(TlsFiles files) {
  return std::make_shared<TlsOfFiles>(std::move(files));
}

}  // namespace cairn

cairn_tls* cairn_tls_new(const char* cert_file, const char* key_file,
                         const char* trusted_ca_file) noexcept {
  using cairn::library::TextOf;
  auto tls = std::make_unique<cairn_tls>();
  tls->tls = cairn::MakeTls({TextOf(cert_file), TextOf(key_file), TextOf(trusted_ca_file)});
  return tls.release();
}

void cairn_tls_free(cairn_tls* tls) noexcept { delete tls; }
