// The target jwt: tokens of both kinds. The first byte says what the rest is. The target signs it,
// because nothing is parsed before the signature is verified.
#include "src/store/auth/login/jwt.h"

#include "fuzz/machine.h"
#include "fuzz/target.h"
#include "src/base/text.h"
#include "src/store/auth/login/base64.h"
#include "src/store/auth/login/digest.h"
#include "src/store/auth/login/simple_tokens.h"
#include "src/store/auth/login/test_keys.h"

namespace cairn::auth::jwt_target {

enum Form : uint8_t {
  kToken,            // as it is
  kHeaderAndClaims,  // with a line end between
  kSimpleBody,
  kUser,
  kForms,
};
constexpr env::Duration kLife = env::seconds(300);
constexpr char kSecret[] = "secret";

const SigningKey& SharedKey() {
  static const SigningKey key = SigningKey::Make("HS256", "", kSecret).value();
  return key;
}

// We convert its signatures ourselves. It has signed nothing.
const SigningKey& CurveKey() {
  static const SigningKey key = SigningKey::Make("ES256", MakeEc("P-256").public_key, "").value();
  return key;
}

struct Readers {
  Readers() { simple.SetSecret(kSecret); }
  fuzz::Machine machine;
  Jwt jwt{machine.env().executor, SharedKey(), kLife};
  Jwt curve{machine.env().executor, CurveKey(), kLife};
  SimpleTokens simple{machine.env().executor, kLife};
};

void CheckClaims(const std::optional<Claims>& claims) {
  CHECK(!claims || (claims->valid_for >= env::Duration(0) && claims->valid_for <= kLife));
}

void ReadSigned(const Jwt& jwt, std::string_view input) {
  const size_t end = std::min(input.find('\n'), input.size());
  const std::string text = ToBase64(input.substr(0, end)) + "." + ToBase64(input.substr(end));
  const std::optional<Claims> claims = jwt.Read(text + "." + ToBase64(SharedKey().Sign(text)));
  CheckClaims(claims);
  CHECK(!claims || !claims->user.empty());
}

void Read(std::string_view input) {
  Readers readers;
  const int form = fuzz::TakeByte(input) % kForms;
  const std::string text(input);
  if (form == kToken) {
    CheckClaims(readers.jwt.Read(input));
    CheckClaims(readers.simple.Read(input));
    CHECK(!readers.curve.Read(input));
  } else if (form == kHeaderAndClaims) {
    ReadSigned(readers.jwt, input);
  } else if (form == kSimpleBody) {
    CheckClaims(readers.simple.Read(ToBase64(text + std::string(View(HmacSha256(kSecret, text))))));
  } else if (!text.empty() && IsUtf8(text)) {
    for (Tokens* tokens : std::initializer_list<Tokens*>{&readers.jwt, &readers.simple}) {
      CHECK_EQ(tokens->Read(tokens->Issue({text, 7}, 1).value()).value().user, text);
    }
  }
}

std::vector<std::string> Seeds() {
  Readers readers;
  const std::string jwt = readers.jwt.Issue({"user", 7}, 1).value();
  const std::string simple = readers.simple.Issue({"user", 7}, 1).value();
  const std::vector<std::string_view> parts = Split(jwt, '.');
  const std::string header = FromBase64(parts[0]).value() + "\n";
  const std::string body = FromBase64(simple).value();
  return {fuzz::WithByte(kToken, jwt),
          fuzz::WithByte(kToken, "a.b." + ToBase64(std::string(64, 's'))),
          fuzz::WithByte(kToken, simple),
          fuzz::WithByte(kHeaderAndClaims, header + FromBase64(parts[1]).value()),
          fuzz::WithByte(kHeaderAndClaims,
                         header + R"({"username":"u","revision":1e30,"nbf":0.5,"cairn_store":""})"),
          fuzz::WithByte(kSimpleBody, body.substr(0, body.size() - sizeof(Digest))),
          fuzz::WithByte(kUser, "\"ü\\\n")};
}

const bool kAdded = fuzz::AddTarget("jwt", {Read, Seeds});

}  // namespace cairn::auth::jwt_target
