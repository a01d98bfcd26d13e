// The keys of a zoo.cfg that decide who gets in. None of them is dropped without a message.
#include <algorithm>

#include "src/base/text.h"
#include "src/net/tls/ciphers.h"
#include "src/services/frontend/config/address.h"
#include "src/services/frontend/config/values.h"
#include "src/services/zookeeper/config/zoo_cfg_keys.h"

namespace cairn::config {
namespace {

void ReadSkipAcl(ZooKeys& keys) {
  const std::optional<Setting> skip = keys.Take("skipACL");
  if (!skip || ParseBool(skip->value) == false) return;
  if (skip->value == "yes") return keys.Set("zookeeper-skip-acl", *skip);
  keys.Warn(*skip, "=" + Quoted(skip->value) +
                       " leaves ACLs on, as in ZooKeeper; only the value yes switches them off");
}

void ReadSuperUsers(ZooKeys& keys) {
  std::map<std::string, Setting> users = keys.TakeAll("superUser.");
  if (const auto user = keys.Take("superUser")) users[""] = *user;
  Setting all;
  for (const auto& [suffix, user] : users) {
    if (user.value.find(',') == std::string::npos) {
      all = {all.value + "," + user.value, user.shown};
    } else {
      keys.Doubt(user,
                 " is one name for ZooKeeper, with its commas; write superUser.1, superUser.2");
    }
  }
  if (!all.value.empty()) keys.Set("zookeeper-super-users", all);
  if (const auto password = keys.Take("SASLAuthenticationProvider.superPassword")) {
    keys.Doubt(*password, " is not read; move it into the JAAS file, as user_super=\"PASSWORD\"");
  }
}

void ReadRequiredLogins(ZooKeys& keys) {
  if (const auto enforce = keys.TakeIf("enforce.auth.enabled", true)) {
    const std::optional<Setting> schemes = keys.Take("enforce.auth.schemes");
    if (!schemes) {
      keys.Refuse(*enforce, " needs enforce.auth.schemes, such as sasl or digest");
    } else if (schemes->value == "sasl") {
      keys.Set("zookeeper-require-sasl", *enforce);
    } else {
      keys.Set("zookeeper-require-schemes", *schemes);
    }
  }
  if (const auto sasl = keys.Take("sessionRequireClientSASLAuth")) {
    keys.Set("zookeeper-require-sasl", *sasl);
  }
  // Many files have this key, but ZooKeeper ignores it. Either guess would surprise somebody.
  const auto scheme = keys.Take("requireClientAuthScheme");
  if (scheme && !keys.flags().Given("zookeeper-require-sasl")) {
    keys.Refuse(*scheme,
                " keeps no client out of ZooKeeper; say what you want with "
                "--zookeeper-require-sasl=true or =false");
  }
}

void CheckProvider(ZooKeys& keys, const Setting& provider) {
  const auto is = [&](const std::string& name) {
    return provider.value == "org.apache.zookeeper.server.auth." + name + "AuthenticationProvider";
  };
  if (is("SASL")) {
    if (keys.Has("zookeeper-jaas-file")) return;
    keys.Refuse(provider, " needs users; give ZooKeeper's JAAS file as --zookeeper-jaas-file");
  } else if (is("Ensemble")) {
    if (keys.Has("zookeeper-ensemble-names")) return;
    keys.Refuse(provider, " needs the names of this cluster; add ensembleAuthName=NAME");
  } else if (!is("X509") && !is("Digest") && !is("IP")) {
    keys.Refuse(provider, " cannot be used: the schemes are digest, ip, x509 and sasl");
  }
}

bool Contains(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

// These flags hold for all ports of the member. So they are only ever made stricter.
void ReadVersionsAndCiphers(ZooKeys& keys, const std::string& ssl) {
  const auto only_newest = [&keys](const Setting& key) {
    if (keys.Has("cipher-suites") || keys.Has("tls-max-version")) {
      return keys.Warn(key, " has no effect beside --cipher-suites or --tls-max-version");
    }
    keys.Set("tls-min-version", {"TLS1.3", key.shown});
  };
  const std::optional<Setting> versions = keys.Take(ssl + "enabledProtocols");
  if (versions && Contains(versions->value, "1.3") && !Contains(versions->value, "1.2")) {
    only_newest(*versions);
  }
  const std::optional<Setting> suites = keys.Take(ssl + "ciphersuites");
  if (!suites) return;
  if (tls::ParseVersion(keys.flags().Get("tls-min-version")) == tls::Version::kTls13) {
    return keys.Warn(*suites, " has no effect: the suites of TLS 1.3 are always on");
  }
  if (!Contains(suites->value, "_WITH_")) return only_newest(*suites);
  std::vector<std::string> known;
  for (const std::string_view name : SplitList(suites->value)) {
    const std::vector<std::string> one{std::string(name)};
    if (tls::OpensslCiphers(one).ok()) known.push_back(one[0]);
  }
  if (!known.empty()) return keys.Set("cipher-suites", {Join(known, ","), suites->shown});
  if (!keys.Has("cipher-suites")) keys.Doubt(*suites, " names no suite that is known and secure");
}

// `ssl` is "ssl." or "ssl.quorum.".
void ReadTlsChecks(ZooKeys& keys, const std::string& ssl, const std::string& crl_flag,
                   const std::string& names_flag) {
  ReadVersionsAndCiphers(keys, ssl);
  for (const char* const check : {"crl", "ocsp"}) {
    const auto on = keys.TakeIf(ssl + check, true);
    if (!on || keys.Has(crl_flag)) continue;
    keys.Doubt(*on, " fetches no revocations here; give a list of them as --" + crl_flag);
  }
  const auto names = keys.TakeIf(ssl + "clientHostnameVerification", true);
  if (names && !keys.TakeIf(ssl + "hostnameVerification", false) && !keys.Has(names_flag)) {
    keys.Doubt(*names, " looks up no names here; list those that may connect in --" + names_flag);
  }
  if (const auto supplier = keys.Take(ssl + "context.supplier.class")) {
    keys.Doubt(*supplier, " cannot be used, because it is Java code; remove it");
  }
}

}  // namespace

void ReadZooLogins(ZooKeys& keys) {
  ReadSkipAcl(keys);
  ReadSuperUsers(keys);
  ReadRequiredLogins(keys);
  if (const auto off = keys.TakeIf("DigestAuthenticationProvider.enabled", false)) {
    keys.Set("zookeeper-digest-algorithm", {"none", off->shown});
  } else if (const auto algorithm = keys.Take("DigestAuthenticationProvider.digestAlg")) {
    keys.Set("zookeeper-digest-algorithm", *algorithm);
  }
  for (const auto& [suffix, provider] : keys.TakeAll("authProvider."))
    CheckProvider(keys, provider);
  const auto jaas = keys.Take("java.security.auth.login.config");
  if (jaas && !keys.Has("zookeeper-jaas-file")) {
    keys.Doubt(*jaas, " is not read; give --zookeeper-jaas-file=" + jaas->value + " instead");
  }
}

void ReadZooClientTls(ZooKeys& keys, bool own_ports) {
  const auto has_tls = [](const std::string& text) {
    const auto url = ParseZooKeeperUrl(text);
    return url.ok() && url->tls();
  };
  if (std::ranges::none_of(keys.flags().GetList("listen-zookeeper-urls"), has_tls)) return;
  // --address gives flags of TLS too, after this file has been read. It reports its errors then.
  FlagValues flags = keys.flags();
  if (!FollowAddress(Runs::kMember, &flags).ok()) return;
  const bool asks =
      !flags.Get("trusted-ca-file").empty() || ParseBool(flags.Get("client-cert-auth")) == true;
  const bool optional = ParseBool(flags.Get("client-cert-optional")) == true;
  const std::optional<Setting> key = keys.Peek("ssl.clientAuth");
  const std::string wanted = keys.TakeWord("ssl.clientAuth", "");
  if (wanted == "none" || wanted == "want") {
    if (asks && !optional) {
      keys.Warn(*key, " yields to --trusted-ca-file: clients with TLS must show a certificate");
    } else if (!asks && wanted == "want") {
      keys.Warn(*key, " works like none: clients get x509 ids only with --trusted-ca-file");
    }
  } else if (key && !asks) {
    keys.Doubt(*key, " needs --trusted-ca-file, because Java's key stores are not read");
  } else if (optional && (key || own_ports)) {
    // ZooKeeper's default is `need`.
    keys.Refuse(key.value_or(flags.given.at("listen-zookeeper-urls")),
                " demands certificates of clients, but " + flags.Shown("client-cert-optional") +
                    " admits them without; write ssl.clientAuth=want, or give "
                    "--client-cert-optional=false");
  }
  ReadTlsChecks(keys, "ssl.", "client-crl-file", "client-cert-allowed-hostname");
  if (const auto own = keys.Take("ssl.authProvider"); own && own->value != "x509") {
    keys.Doubt(*own, " cannot be used: certificates give ids of the scheme x509; remove it");
  }
}

bool ReadZooPeerProtection(ZooKeys& keys, bool has_peers) {
  if (!has_peers) return false;
  const std::optional<Setting> tls = keys.TakeIf("sslQuorum", true);
  std::optional<Setting> sasl = keys.TakeIf("quorum.auth.serverRequireSasl", true);
  if (!sasl) sasl = keys.TakeIf("quorum.auth.learnerRequireSasl", true);
  if (!tls && !sasl) return false;
  const bool encrypted =
      std::ranges::all_of(keys.flags().GetList("listen-peer-urls"), [](const std::string& text) {
        const auto url = membership::ParseUrl(text);
        return url.ok() && url->tls();
      });
  const std::string wanted = keys.TakeWord("ssl.quorum.clientAuth", "need");
  const bool anybody = !sasl && (wanted == "none" || wanted == "want");
  if (!encrypted || (!anybody && !keys.Has("peer-trusted-ca-file"))) {
    keys.Doubt(tls ? *tls : *sasl,
               " does not protect the members here; give https:// peer URLs, --peer-cert-file, "
               "--peer-key-file and --peer-trusted-ca-file, or remove the key");
  }
  if (tls) ReadTlsChecks(keys, "ssl.quorum.", "peer-crl-file", "peer-cert-allowed-hostname");
  return true;
}

}  // namespace cairn::config
