// The target sasl: the input is a client's response to a challenge of DIGEST-MD5. Its lines also
// serve as the name, password and other values of a correct response, which must be accepted.
#include <absl/strings/escaping.h>
#include <openssl/evp.h>

#include "fuzz/target.h"
#include "src/base/check.h"
#include "src/base/text.h"
#include "src/services/zookeeper/api/authentication.h"

namespace cairn::zookeeper::sasl_target {

const std::string kNonce = "0123456789abcdef";

struct Client {
  std::string user = "user", password = "secret", realm = "zk-sasl-md5", nonce = "ours";
  std::string uri = "zookeeper/host";
};

std::string Md5(const std::string& text) {
  std::array<unsigned char, 16> hash;
  CHECK(EVP_Digest(text.data(), text.size(), hash.data(), nullptr, EVP_md5(), nullptr) == 1);
  return {hash.begin(), hash.end()};
}

// RFC 2831, section 2.1.2.1.
std::string ProofOf(const Client& c) {
  const auto hex = [](const std::string& text) { return absl::BytesToHexString(Md5(text)); };
  const std::string secret = Md5(c.user + ":" + c.realm + ":" + c.password);
  return hex(hex(secret + ":" + kNonce + ":" + c.nonce) + ":" + kNonce + ":00000001:" + c.nonce +
             ":auth:" + hex("AUTHENTICATE:" + c.uri));
}

std::string ResponseOf(const Client& c) {
  const auto quoted = [](const std::string& value) {
    std::string text = "\"";
    for (const char byte : value) {
      if (byte == '"' || byte == '\\') text += '\\';
      text += byte;
    }
    return text + '"';
  };
  return "charset=utf-8,username=" + quoted(c.user) + ", realm=" + quoted(c.realm) +
         ",nonce=" + quoted(kNonce) + ",nc=00000001,cnonce=" + quoted(c.nonce) +
         ",digest-uri=" + quoted(c.uri) + ",response=" + ProofOf(c) + ",qop=auth";
}

std::optional<SaslLogin> LogIn(const Client& known, std::string_view response) {
  Options options;
  options.sasl_users[known.user] = known.password;
  return CheckSaslResponse(response, kNonce, options);
}

void Read(std::string_view input) {
  if (const auto login = LogIn({}, input)) CHECK_EQ(login->user, Client().user);
  CHECK(!LogIn({.password = "another one"}, input));

  const Options options;
  Authentication authentication(options, "10.0.0.1", "");
  const std::vector<std::string_view> parts = Split(input, '\n');
  for (const std::string_view part : parts) authentication.AddAuth("digest", part);
  CHECK(!authentication.caller().super);

  if (parts.size() != 5 || input.size() > 1000) return;  // long responses are refused
  const std::vector<std::string> lines(parts.begin(), parts.end());
  const Client client{lines[0], lines[1], lines[2], lines[3], lines[4]};
  CHECK_EQ(LogIn(client, ResponseOf(client)).value().user, client.user);
}

std::vector<std::string> Seeds() {
  return {ResponseOf({}), ResponseOf({}) + ",authzid=\"user\"", SaslChallenge(kNonce),
          "a,\"b\\\nuser:password\nrealm\nn=1\nzookeeper/host"};
}

const bool kAdded = fuzz::AddTarget("sasl", {Read, Seeds});

}  // namespace cairn::zookeeper::sasl_target
