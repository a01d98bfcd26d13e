// The users for SASL, from the file that ZooKeeper has them in:
//
//     Server {
//       org.apache.zookeeper.server.auth.DigestLoginModule required
//       user_kafka="secret";
//     };
#include <algorithm>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/config/plain_text.h"
#include "src/config/zookeeper_flags.h"

namespace cairn::config {
namespace {

// Words, quoted texts and the signs {};= of the file. A quoted text keeps a quote in front.
std::vector<std::string> JaasTokens(std::string_view text) {
  std::vector<std::string> tokens;
  while (!(text = Trim(text)).empty()) {
    size_t length = 1;
    if (text.starts_with("//") || text.starts_with("/*")) {
      const std::string_view end = text[1] == '/' ? "\n" : "*/";
      length = std::min(text.find(end, 2), text.size()) + end.size();
    } else if (text[0] == '"' || text[0] == '\'') {
      std::string& token = tokens.emplace_back("\"");
      for (; length < text.size() && text[length] != text[0]; ++length) {
        if (text[length] == '\\' && length + 1 < text.size()) ++length;
        token += text[length];
      }
      ++length;
    } else {
      length = std::max<size_t>(1, text.find_first_of("{};= \t\r\n"));
      tokens.emplace_back(text.substr(0, length));
    }
    text.remove_prefix(std::min(length, text.size()));
  }
  return tokens;
}

}  // namespace

Status ReadSaslUsers(const FlagValues& values, TextOfFile read, ZooKeeperConfig* config) {
  constexpr std::string_view kFlag = "zookeeper-jaas-file", kUser = "user_";
  const std::string path(values.Get(kFlag));
  if (path.empty()) return OkStatus();
  const Result<std::string> text = read(path);
  if (!text.ok()) return Invalid(values.Shown(kFlag) + ": " + text.status().message());
  const std::vector<std::string> tokens = JaasTokens(PlainText(*text));
  const auto word = [&](size_t i) { return tokens[i].substr(tokens[i].starts_with('"') ? 1 : 0); };
  std::string section;
  for (size_t i = 1; i + 1 < tokens.size(); ++i) {
    if (tokens[i] == "{") section = word(i - 1);
    if (tokens[i] == "=" && section == "Server" && word(i - 1).starts_with(kUser)) {
      config->options.sasl_users[word(i - 1).substr(kUser.size())] = word(i + 1);
    }
  }
  if (!config->options.sasl_users.empty()) return OkStatus();
  return Invalid(values.Shown(kFlag) + ": " + Quoted(path) +
                 " has no user_NAME=\"PASSWORD\" in a section Server. Kerberos is not supported");
}

}  // namespace cairn::config
