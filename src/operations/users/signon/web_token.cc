#include "src/operations/users/signon/web_token.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_replace.h>
#include <openssl/core_names.h>
#include <openssl/param_build.h>

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <memory>
#include <optional>
#include <utility>

#include "src/base/text.h"
#include "src/store/auth/login/base64.h"
#include "src/store/auth/login/digest.h"

namespace cairn::signon {
namespace {

constexpr size_t kMostTokenBytes = 20'000;  // as at Amazon
constexpr size_t kMostKeys = 64;
constexpr size_t kMostUserBytes = 255;
constexpr int kLeastRsaBits = 2048;
// A fresh token must work although the provider's clock is ahead. Its end gets no such grace.
constexpr int64_t kAheadMillis = 60'000;

template <class T, auto kFree>
using Owned = std::unique_ptr<T, tls::Freer<kFree>>;

// Some providers pad the numbers of their keys, so this is more lenient than auth::FromBase64.
std::string BytesOf(const Json& key, const char* name) {
  std::string bytes;
  return absl::WebSafeBase64Unescape(TextOf(key, name), &bytes) ? bytes : std::string();
}

Owned<BIGNUM, BN_free> NumberOf(const Json& key, const char* name) {
  const std::string bytes = BytesOf(key, name);
  return Owned<BIGNUM, BN_free>(BN_bin2bn(reinterpret_cast<const unsigned char*>(bytes.data()),
                                          static_cast<int>(bytes.size()), nullptr));
}

tls::KeyPtr BuildKey(const char* type, OSSL_PARAM_BLD* parts) {
  const Owned<OSSL_PARAM, OSSL_PARAM_free> all(OSSL_PARAM_BLD_to_param(parts));
  const Owned<EVP_PKEY_CTX, EVP_PKEY_CTX_free> context(
      EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr));
  EVP_PKEY* key = nullptr;
  const bool built = EVP_PKEY_fromdata_init(context.get()) == 1 &&
                     EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, all.get()) == 1;
  tls::KeyPtr owned(key);
  if (!built) owned.reset();
  return owned;
}

// Null if it cannot be used.
tls::KeyPtr PublicKeyOf(const Json& written) {
  const std::string type = TextOf(written, "kty"), curve = TextOf(written, "crv");
  const Owned<OSSL_PARAM_BLD, OSSL_PARAM_BLD_free> parts(OSSL_PARAM_BLD_new());
  if (type == "RSA") {
    const auto n = NumberOf(written, "n"), e = NumberOf(written, "e");
    if (BN_num_bits(n.get()) < kLeastRsaBits || BN_num_bits(e.get()) < 2) return nullptr;
    OSSL_PARAM_BLD_push_BN(parts.get(), OSSL_PKEY_PARAM_RSA_N, n.get());
    OSSL_PARAM_BLD_push_BN(parts.get(), OSSL_PKEY_PARAM_RSA_E, e.get());
    return BuildKey("RSA", parts.get());
  }
  std::string point = BytesOf(written, "x");
  if (type == "EC") {
    point = '\4' + point + BytesOf(written, "y");  // the uncompressed form of SEC 1
    OSSL_PARAM_BLD_push_utf8_string(parts.get(), OSSL_PKEY_PARAM_GROUP_NAME, curve.c_str(), 0);
  } else if (type != "OKP" || curve != "Ed25519") {
    return nullptr;
  }
  OSSL_PARAM_BLD_push_octet_string(parts.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(),
                                   point.size());
  return BuildKey(type == "EC" ? "EC" : "ED25519", parts.get());
}

std::string PemOf(const tls::KeyPtr& key) {
  const Owned<BIO, BIO_free_all> out(BIO_new(BIO_s_mem()));
  if (key == nullptr || PEM_write_bio_PUBKEY(out.get(), key.get()) != 1) return {};
  std::string pem(BIO_ctrl_pending(out.get()), '\0');
  BIO_read(out.get(), pem.data(), static_cast<int>(pem.size()));
  return pem;
}

// The names of some claims are URLs, so a dot need not lead into an object.
const boost::json::value* FindClaim(const Json& claims, std::string_view name) {
  if (const auto* whole = claims.if_contains(std::string(name))) return whole;
  for (size_t dot = name.find('.'); dot != name.npos; dot = name.find('.', dot + 1)) {
    const auto* outer = claims.if_contains(std::string(name.substr(0, dot)));
    if (outer != nullptr && outer->is_object())
      return FindClaim(outer->get_object(), name.substr(dot + 1));
  }
  return nullptr;
}

// In milliseconds, and 0 if the claim is missing. Nothing: it is not a time.
std::optional<int64_t> TimeOf(const Json& claims, const char* name) {
  const boost::json::value* const value = claims.if_contains(name);
  if (value == nullptr) return 0;
  if (!value->is_number()) return std::nullopt;
  return static_cast<int64_t>(std::clamp(value->to_number<double>(), 0.0, 1e12) * 1000);
}

// No two subjects get the same name. It has no colon, which would begin a password in
// USER:PASSWORD, and none of the characters that have a meaning in a policy's resources.
std::string UserNameOf(const ProviderSettings& provider, std::string_view claim) {
  return provider.name + auth::kProviderSeparator +
         absl::StrReplaceAll(Escaped(claim), {{"~", "%7E"}, {"%3A", "~"}, {"%40", "@"}});
}

bool MatchesValue(std::string_view pattern, std::string_view value) {
  return pattern.ends_with('*') ? value.starts_with(pattern.substr(0, pattern.size() - 1))
                                : value == pattern;
}

// Zitadel sends an object for each role, under the role's name.
void AddRoleNames(const boost::json::value& value, std::vector<std::string>* names) {
  if (!value.is_object()) return names->push_back(TextOf(&value));
  for (const auto& member : value.get_object()) {
    if (member.value().is_object()) names->emplace_back(member.key());
  }
}

std::vector<std::string> RoleValues(const Json& claims, const ProviderSettings& provider) {
  const boost::json::value* const claim = FindClaim(claims, provider.roles_claim);
  std::vector<std::string> names;
  if (claim == nullptr) return names;
  AddRoleNames(*claim, &names);
  if (claim->is_array()) {
    for (const boost::json::value& item : claim->get_array()) AddRoleNames(item, &names);
  }
  if (!provider.roles_separator.empty()) {
    for (const std::string& list : std::exchange(names, {})) {
      for (const std::string_view name : Split(list, provider.roles_separator[0]))
        names.emplace_back(Trim(name));
    }
  }
  std::erase(names, std::string());
  return names;
}

// The provider has the claim's values, but has not sent them (OpenID Connect Core, 5.6.2).
bool IsLeftOut(const Json& claims, const std::string& claim) {
  const boost::json::value* const names = claims.if_contains("_claim_names");
  return names != nullptr && names->is_object() &&
         std::ranges::any_of(names->get_object(), [&](const auto& member) {
           return (claim + '.').starts_with(std::string(member.key()) + '.');
         });
}

std::string ExcerptOfList(std::vector<std::string> texts) {
  constexpr size_t kMostShown = 30;
  const size_t more = std::max(texts.size(), kMostShown) - kMostShown;
  texts.resize(texts.size() - more);
  for (std::string& text : texts) text = Excerpt(text);
  return Join(texts, ", ") + (more == 0 ? "" : " and " + std::to_string(more) + " more");
}

// Only their names: the values are personal, and refusals reach the audit log.
std::string ClaimsIn(const Json& claims) {
  std::vector<std::string> names;
  for (const auto& member : claims) names.emplace_back(member.key());
  return "the token has the claims " + ExcerptOfList(std::move(names));
}

}  // namespace

Result<WebToken> WebToken::Parse(std::string_view text) {
  if (text.size() > kMostTokenBytes) return BadToken("it has more than 20,000 bytes");
  text = text.substr(0, text.find_last_not_of(" \r\n") + 1);  // clients send a file as it is
  const std::vector<std::string_view> parts = Split(text, '.');
  if (parts.size() != 3)
    return BadToken("it is not a signed JSON web token; send the ID token, without encryption");
  const Json header = ParseJson(auth::FromBase64(parts[0]).value_or(""));
  WebToken token{.algorithm = TextOf(header, "alg"),
                 .key_id = TextOf(header, "kid"),
                 .signed_text = std::string(text.substr(0, text.rfind('.'))),
                 .signature = auth::FromBase64(parts[2]).value_or(""),
                 .claims = ParseJson(auth::FromBase64(parts[1]).value_or(""))};
  // With HS256, the provider's public key would serve anybody as the secret.
  if (token.algorithm.starts_with("HS") || !auth::CheckSigningMethod(token.algorithm).ok())
    return BadToken("its algorithm must be EdDSA, or RS, PS or ES with 256, 384 or 512, and is " +
                    Excerpt(token.algorithm) + "; give the client a signing key at the provider");
  if (header.contains("crit")) return BadToken("its header has an extension (crit)");
  return token;
}

std::vector<std::string> WebToken::Values(std::string_view claim) const {
  const boost::json::value* const value = FindClaim(claims, claim);
  std::vector<std::string> texts = {TextOf(value)};
  if (value != nullptr && value->is_array()) {
    for (const boost::json::value& item : value->get_array()) texts.push_back(TextOf(&item));
  }
  std::erase(texts, std::string());
  return texts;
}

bool WebToken::IsFor(const ProviderSettings& provider) const {
  return TextOf(claims, "iss") == provider.issuer &&
         std::ranges::any_of(Values("aud"), [&](const std::string& audience) {
           return audience == provider.audience ||
                  (audience == provider.client_id && !IsOfAnotherThan(provider.client_id));
         });
}

bool WebToken::IsOfAnotherThan(const std::string& client_id) const {
  return claims.contains("azp") && TextOf(claims, "azp") != client_id;
}

KeySet::KeySet(const boost::json::array& keys) {
  for (const boost::json::value& each : keys) {
    const Json* const key = each.if_object();
    if (key == nullptr || keys_.size() == kMostKeys) continue;
    if (key->contains("use") && TextOf(*key, "use") != "sig") continue;
    std::string pem = PemOf(PublicKeyOf(*key));
    if (!pem.empty()) keys_.push_back({TextOf(*key, "kid"), TextOf(*key, "alg"), std::move(pem)});
  }
  ERR_clear_error();
}

bool KeySet::Verify(const WebToken& token) {
  for (Key& key : keys_) {
    // Only a provider with one key may leave the id out, so a token costs few checks.
    if (token.key_id != key.id && (!token.key_id.empty() || keys_.size() > 1)) continue;
    if (!key.algorithm.empty() && key.algorithm != token.algorithm) continue;
    if (!key.by_algorithm.contains(token.algorithm))
      key.by_algorithm.emplace(token.algorithm,
                               auth::SigningKey::Make(token.algorithm, key.pem, ""));
    const Result<auth::SigningKey>& fitting = key.by_algorithm.at(token.algorithm);
    if (fitting.ok() && fitting->Verify(token.signed_text, token.signature)) return true;
  }
  return false;
}

Result<auth::SignOn> ReadClaims(const WebToken& token, const ProviderSettings& provider,
                                int64_t now) {
  const Json& claims = token.claims;
  const auto end = TimeOf(claims, "exp"), begin = TimeOf(claims, "nbf"),
             issued = TimeOf(claims, "iat");
  const std::string subject = TextOf(claims, "sub");
  if (!end || *end == 0 || !begin || !issued || subject.empty())
    return BadToken("it needs the claims sub and exp, and numbers as times");
  if (now >= *end) return Status(StatusCode::kOutOfRange, "the token has expired; get a new one");
  if (std::max(*begin, *issued) > now + kAheadMillis)
    return BadToken("it is not valid yet; compare the clocks of the provider and the members");
  // At many providers, people can enter any address.
  const boost::json::value* const verified = claims.if_contains("email_verified");
  if ((provider.user_claim == "email" || provider.roles_claim == "email") &&
      !(verified != nullptr && verified->is_bool() ? verified->get_bool()
                                                   : TextOf(verified) == "true"))
    return BadToken("its claim email_verified is not true; choose another claim than email; " +
                    ClaimsIn(claims));

  const std::string name = TextOf(FindClaim(claims, provider.user_claim));
  auth::SignOn sign_on;
  sign_on.user = UserNameOf(provider, name);
  if (name.empty() || sign_on.user.size() > kMostUserBytes) {
    return BadToken("its claim " + Quoted(provider.user_claim) +
                    " is missing or too long; check user-claim and scopes; " + ClaimsIn(claims));
  }
  // Taken for a token without groups, it would end the roles of the person's running sign-ons.
  if (IsLeftOut(claims, provider.roles_claim)) {
    return BadToken("the provider has left the claim " + Quoted(provider.roles_claim) +
                    " out (_claim_names), as Entra ID does above 200 groups; let it send only the "
                    "groups that are assigned to the application, or use its roles");
  }
  sign_on.terms.subject = auth::View(auth::HmacSha256(provider.issuer, subject));
  sign_on.terms.issued = static_cast<uint64_t>(*issued);
  for (const std::string& value : RoleValues(claims, provider)) {
    for (const auto& [pattern, role] : provider.roles) {
      if (MatchesValue(pattern, value) && std::ranges::count(sign_on.roles, role) == 0)
        sign_on.roles.push_back(role);
    }
  }
  return sign_on;
}

Status NoRole(const WebToken& token, const ProviderSettings& provider,
              const auth::SignOn& sign_on) {
  const auto refuse = [&](const std::string& why) {
    return Status(StatusCode::kPermissionDenied, "the claim " + Quoted(provider.roles_claim) +
                                                     " gives " + Quoted(sign_on.user) +
                                                     " no role; " + why);
  };
  if (!sign_on.roles.empty()) {
    return refuse("it maps to " + ExcerptOfList(sign_on.roles) +
                  ", but no such role exists, or a newer token has taken it away; see "
                  "`cairn user ls`");
  }
  const boost::json::value* const claim = FindClaim(token.claims, provider.roles_claim);
  if (claim == nullptr) {
    return refuse(
        "it is missing, so check roles-claim, scopes, and the person's groups at the provider; " +
        ClaimsIn(token.claims));
  }
  const std::vector<std::string> values = RoleValues(token.claims, provider);
  if (values.empty())
    return refuse("it has no names, but " + Excerpt(boost::json::serialize(*claim), 300));
  const bool may_be_list = provider.roles_separator.empty() && values.size() == 1 &&
                           values[0].find(',') != std::string::npos;
  return refuse("an operator must map it in --oidc-file; it has " + ExcerptOfList(values) +
                (may_be_list ? "; if that is a list, set roles-separator" : ""));
}

}  // namespace cairn::signon
