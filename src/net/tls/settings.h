// Settings: how one network uses TLS. The member has two: one for its clients, one for its peers.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "src/env/time.h"

namespace cairn::tls {

enum class Version : uint8_t { kTls12, kTls13 };

// What happens to those who connect from an address that their certificate is not for, or with one that
// only a client could use.
enum class WrongSource : uint8_t { kAccept, kRefuse };

// A comment names the flag of the client network. The peer network's flag has "peer-" in front.
struct Settings {
  bool peers = false;  // which of the two networks this is; decides the names of flags in the log
  // Shown to those who connect here.
  std::string cert_file;  // --cert-file
  std::string key_file;   // --key-file
  // Shown to those that this member connects to. Empty: the same as above.
  std::string client_cert_file;  // --client-cert-file
  std::string client_key_file;   // --client-key-file
  // Signs the certificates of the other side. Empty: the system's authorities do.
  std::string ca_file;            // --trusted-ca-file
  bool client_cert_auth = false;  // --client-cert-auth; a ca_file implies it, as in etcd
  bool cert_optional = false;     // --client-cert-optional; not for peers
  std::string crl_file;           // --client-crl-file
  // At most one of these lists is used. Empty: any name.
  std::vector<std::string> allowed_common_names;    // --peer-cert-allowed-cn
  std::vector<std::string> allowed_host_names;      // --client-cert-allowed-hostname
  WrongSource wrong_source = WrongSource::kAccept;  // --peer-skip-client-san-verification
  // Certificates that members make for themselves: encryption without authentication.
  // The files are made at the start if they are missing or expired.
  bool self_signed = false;            // --auto-tls
  std::vector<std::string> own_hosts;  // for which such a certificate is
  env::Duration own_validity{0};       // --self-signed-cert-validity
  Version min_version = Version::kTls12;
  Version max_version = Version::kTls13;
  std::vector<std::string> cipher_suites;  // names as Go has them; they do not restrict TLS 1.3
  std::vector<std::string> protocols;      // for ALPN, the preferred one first

  bool CanListen() const { return !cert_file.empty(); }
  bool ChecksCertificates() const { return client_cert_auth || !ca_file.empty(); }
  // Whether those who connect here must show a certificate.
  bool AsksForCertificates() const { return ChecksCertificates() && !cert_optional; }

  // The names of flags, for messages: "--peer-cert-file" for "cert-file" on the network of the peers.
  std::string Flag(std::string_view name) const {
    return (peers ? "--peer-" : "--") + std::string(name);
  }
  std::string CrlFlag() const { return peers ? "--peer-crl-file" : "--client-crl-file"; }
  std::string HostNamesFlag() const {
    return peers ? "--peer-cert-allowed-hostname" : "--client-cert-allowed-hostname";
  }
};

}  // namespace cairn::tls
