#include "src/services/zookeeper/api/authentication.h"

#include <absl/strings/escaping.h>
#include <openssl/evp.h>

#include <algorithm>
#include <map>
#include <utility>

#include "src/base/check.h"
#include "src/base/hex.h"
#include "src/base/text.h"
#include "src/net/tls/subject.h"
#include "src/services/zookeeper/wire/protocol.h"
#include "src/store/auth/login/digest.h"

namespace cairn::zookeeper {
namespace {

// Each command of the connection carries its identities.
constexpr size_t kMaxIdentities = 32, kMaxIdBytes = 512;
constexpr size_t kMaxSaslResponseBytes = 4096;  // RFC 2831
constexpr size_t kNonceBytes = 16;

std::string Hash(const EVP_MD* kind, std::string_view text) {
  std::string hash(static_cast<size_t>(EVP_MD_size(kind)), '\0');
  auto* const to = reinterpret_cast<unsigned char*>(hash.data());
  CHECK(EVP_Digest(text.data(), text.size(), to, nullptr, kind, nullptr) == 1);
  return hash;
}

std::string HexMd5(std::string_view text) { return Hex(Hash(EVP_md5(), text)); }

// Returns UTF-8 as it is if it has a character that does not fit.
std::string Latin1IfItFits(std::string_view utf8) {
  std::string latin1;
  for (size_t i = 0; i < utf8.size(); ++i) {
    const auto lead = static_cast<uint8_t>(utf8[i]);
    if (lead < 0x80) {
      latin1 += utf8[i];
    } else if ((lead == 0xc2 || lead == 0xc3) && i + 1 < utf8.size()) {
      latin1 += static_cast<char>((lead & 3) << 6 | (utf8[++i] & 0x3f));
    } else {
      return std::string(utf8);
    }
  }
  return latin1;
}

std::string DigestId(const Options& options, std::string_view credentials) {
  const EVP_MD* const kind = EVP_get_digestbyname(options.digest_algorithm.c_str());
  CHECK(kind != nullptr, "the flags have been checked");
  return std::string(credentials.substr(0, credentials.find(':'))) + ":" +
         absl::Base64Escape(Hash(kind, credentials));
}

// A list of name=value or name="value", with commas between.
std::map<std::string_view, std::string> ParseDirectives(std::string_view text) {
  std::map<std::string_view, std::string> directives;
  for (size_t at = text.find('='); at != text.npos; at = text.find('=')) {
    std::string& value = directives[Trim(text.substr(0, at))];
    bool quoted = false;
    for (++at; at < text.size() && (quoted || text[at] != ','); ++at) {
      if (text[at] == '"') {
        quoted = !quoted;
      } else if (quoted && text[at] == '\\' && at + 1 < text.size()) {
        value += text[++at];
      } else if (quoted || text[at] != ' ') {
        value += text[at];
      }
    }
    text.remove_prefix(std::min(at + 1, text.size()));
  }
  return directives;
}

}  // namespace

std::string SessionPassword(std::string_view secret, int64_t session) {
  std::string id;
  JuteWriter(&id).Long(session);
  return {auth::HmacSha256(secret, id).data(), kPasswordBytes};
}

std::string SaslChallenge(std::string_view nonce) {
  return R"(realm="zk-sasl-md5",nonce=")" + std::string(nonce) +
         R"(",qop="auth",charset=utf-8,algorithm=md5-sess)";
}

std::optional<SaslLogin> CheckSaslResponse(std::string_view response, std::string_view nonce,
                                           const Options& options) {
  if (response.size() > kMaxSaslResponseBytes) return std::nullopt;
  auto given = ParseDirectives(response);
  const std::string& user = given["username"];
  const auto known = options.sasl_users.find(user);
  if (known == options.sasl_users.end()) return std::nullopt;
  const std::string &realm = given["realm"], &password = known->second;
  // The RFC and Java hash each part in ISO 8859-1 if it fits. kazoo always hashes UTF-8.
  for (const std::string& secret :
       {Latin1IfItFits(user) + ":" + Latin1IfItFits(realm) + ":" + Latin1IfItFits(password),
        user + ":" + realm + ":" + password}) {
    // Our own nonce, count and quality go into the hash, so the client's need no check. For the
    // same reason, nobody can ask to act as another user.
    std::string a1 = Hash(EVP_md5(), secret) + ":" + std::string(nonce) + ":" + given["cnonce"];
    if (given.contains("authzid")) a1 += ":" + user;
    const auto digest = [&](const std::string& method) {
      return HexMd5(HexMd5(a1) + ":" + std::string(nonce) + ":00000001:" + given["cnonce"] +
                    ":auth:" + HexMd5(method + ":" + given["digest-uri"]));
    };
    if (auth::SameSecret(given["response"], digest("AUTHENTICATE"))) {
      return SaslLogin{user, "rspauth=" + digest("")};
    }
  }
  return std::nullopt;
}

bool IsSuperDigest(const Options& options, std::string_view credentials) {
  return !options.super_digest.empty() &&
         auth::SameSecret(DigestId(options, credentials), options.super_digest);
}

Authentication::Authentication(const Options& options, std::string_view host, std::string subject)
    : options_(options) {
  proven_super_ = !subject.empty() && subject == options.super_subject;
  caller_.super = options.skip_acl || proven_super_;
  if (host.starts_with('[')) host = host.substr(1, host.size() - 2);
  Add({"ip", std::string(host)});
  // ACLs name only IPv4 addresses, and a client of "localhost" may come over either family.
  if (host == "::1") Add({"ip", "127.0.0.1"});
  if (subject.empty()) return;
  // Stored ACLs may have the subject in OpenSSL's spelling. That is mostly the same.
  std::string earlier = tls::OpensslForm(subject);
  Add({"x509", std::move(subject)});
  if (!earlier.empty()) Add({"x509", std::move(earlier)});
}

auth::Caller Authentication::ProvenUser(const Rights& rights,
                                        const std::string& common_name) const {
  if (proven_super_) return rights.Root();
  if (!caller_.user.name.empty() && caller_.user.since != 0) return caller_.user;
  for (const Identity& identity : caller_.identities) {
    if (identity.scheme == "sasl" && rights.IsUser({identity.id})) return {identity.id};
  }
  return {rights.IsUser({common_name}) ? common_name : ""};
}

bool Authentication::lacks_required_login() const {
  if (options_.require_sasl) return !Has("sasl");
  const std::vector<std::string>& schemes = options_.required_schemes;
  return !schemes.empty() &&
         std::ranges::none_of(schemes, [this](const std::string& scheme) { return Has(scheme); });
}

bool Authentication::Has(std::string_view scheme) const {
  return std::ranges::count(caller_.identities, scheme, &Identity::scheme) > 0;
}

bool Authentication::Add(Identity identity) {
  if (std::ranges::count(caller_.identities, identity) > 0) return true;
  if (caller_.identities.size() == kMaxIdentities || identity.id.size() > kMaxIdBytes) return false;
  caller_.identities.push_back(std::move(identity));
  return true;
}

bool Authentication::AddAuth(std::string_view scheme, std::string_view credentials) {
  if (scheme == "ensemble" && !options_.ensemble_names.empty()) {
    return credentials.empty() || std::ranges::count(options_.ensemble_names, credentials) > 0;
  }
  if (scheme != "digest") return (scheme == "ip" || scheme == "x509") && Has(scheme);
  if (options_.digest_algorithm.empty()) return false;
  if (IsSuperDigest(options_, credentials)) caller_.super = proven_super_ = true;
  return Add({"digest", DigestId(options_, credentials)});
}

bool Authentication::StepSasl(std::string_view token, env::Executor& executor, JuteWriter reply) {
  if (options_.sasl_users.empty()) {  // the client goes on without, as with ZooKeeper
    reply.Buffer(std::nullopt);
    return true;
  }
  if (nonce_.empty()) {
    nonce_.resize(kNonceBytes);
    executor.FillSecret(nonce_);
    nonce_ = Hex(nonce_);
    reply.String(SaslChallenge(nonce_));
    return true;
  }
  const auto login = CheckSaslResponse(token, std::exchange(nonce_, {}), options_);
  if (!login) return false;
  reply.String(login->proof);
  if (login->user == "super") caller_.any_sasl = true;
  if (std::ranges::count(options_.super_sasl_users, login->user) > 0)
    caller_.super = proven_super_ = true;
  return Add({"sasl", login->user});
}

void Authentication::Describe(JuteWriter reply) const {
  // The two forms of a subject, or of the loopback, are one identity.
  std::vector<Identity> shown = caller_.identities;
  const auto end =
      std::unique(shown.begin(), shown.end(), [](const Identity& a, const Identity& b) {
        return a.scheme == b.scheme && (a.scheme == "x509" || a.scheme == "ip");
      });
  shown.erase(end, shown.end());
  reply.Count(shown.size());
  for (const auto& [scheme, id] : shown) {
    reply.String(scheme);
    reply.String(scheme == "digest" ? id.substr(0, id.find(':')) : id);
  }
}

}  // namespace cairn::zookeeper
