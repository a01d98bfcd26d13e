// The target web_token: what a client sends before it has signed on, and a provider's keys. The
// lines of an input are the keys, the token's header, its claims and its signature.
#include "src/operations/users/signon/web_token.h"

#include "fuzz/target.h"
#include "src/base/text.h"
#include "src/store/auth/login/base64.h"

namespace cairn::signon::web_token_target {

// As if the signature were right.
void JudgeClaims(const WebToken& token) {
  ProviderSettings provider;
  provider.name = provider.issuer = provider.client_id = "corp";
  provider.roles_claim = "realm.groups";
  provider.roles = {{"admins", "staff"}, {"team-*", "staff"}};
  if (!token.IsFor(provider)) return;
  for (const char* claim : {"sub", "email"}) {
    provider.user_claim = claim;
    const Result<auth::SignOn> sign_on = ReadClaims(token, provider, /*now=*/1000);
    if (!sign_on.ok()) continue;
    CHECK(NoRole(token, provider, *sign_on).message().find('\n') == std::string::npos);
    // A name must not pass for a local user, begin a password, or widen a policy's resource.
    CHECK(sign_on->user.starts_with("corp~"), sign_on->user);
    CHECK(sign_on->user.find_first_of(":/*?$ \r\n") == std::string::npos, sign_on->user);
    CHECK(sign_on->roles.empty() || sign_on->roles == std::vector<std::string>{"staff"});
  }
}

void Read(std::string_view input) {
  if (const Result<WebToken> token = WebToken::Parse(input); token.ok()) JudgeClaims(*token);
  const std::vector<std::string_view> lines = Split(input, '\n');
  if (lines.size() < 4) return;
  const Result<WebToken> token = WebToken::Parse(
      Join({auth::ToBase64(lines[1]), auth::ToBase64(lines[2]), auth::ToBase64(lines[3])}, "."));
  if (!token.ok()) return;
  JudgeClaims(*token);
  const Json answer = ParseJson(lines[0]);
  // Either result can be right, because the input also chooses the key.
  if (const auto* keys = answer.if_contains("keys"); keys != nullptr && keys->is_array())
    KeySet(keys->get_array()).Verify(*token);
}

std::vector<std::string> Seeds() {
  const auto seed = [](const std::string& algorithm, const std::string& key, size_t signature) {
    return Join({R"({"keys":[{"kid":"k","use":"sig",)" + key + "}]}",
                 R"({"kid":"k","alg":")" + algorithm + R"("})",
                 R"({"iss":"corp","aud":["corp"],"sub":"a:b","exp":2,"nbf":0.5,"iat":1,)"
                 R"("email":"a@b","email_verified":true,"realm":{"groups":["admins","team-a"]}})",
                 std::string(signature, 's')},
                "\n");
  };
  const auto number = [](size_t size) {
    return '"' + auth::ToBase64(std::string(size, '\xe1')) + '"';
  };
  // OpenSSL takes only points on the curve. This one is its generator.
  const std::string point = R"("x":"axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY",)"
                            R"("y":"T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU")";
  return {seed("RS256", R"("kty":"RSA","e":"AQAB","n":)" + number(256), 256),
          seed("ES256", R"("kty":"EC","crv":"P-256",)" + point, 64),
          seed("EdDSA", R"("kty":"OKP","crv":"Ed25519","x":)" + number(32), 64)};
}

const bool kAdded = fuzz::AddTarget("web_token", {Read, Seeds});

}  // namespace cairn::signon::web_token_target
