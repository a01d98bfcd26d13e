#include "src/objects/remote/token.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <charconv>
#include <map>

#include "src/base/hex.h"
#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/text.h"

namespace cairn::objects {
namespace {

constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
// A file that was cut short lacks it.
constexpr std::string_view kLastTokenField = "secret";
constexpr size_t kSecretDigits = 2 * kPortSecretBytes;

bool ParseTokenId(std::string_view text, uint64_t* id, int base = 16) {
  const char* end = text.data() + text.size();
  const std::from_chars_result read = std::from_chars(text.data(), end, *id, base);
  return read.ec == std::errc() && read.ptr == end;
}

Status BadTokenField(std::string_view field) {
  return Invalid("its line `" + std::string(field) + ":` is missing or damaged");
}

}  // namespace

Status CheckNodeName(std::string_view name) {
  const auto fits = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '.' || c == '-' || c == '_';
  };
  if (!name.empty() && name.size() < 64 && std::ranges::all_of(name, fits)) return OkStatus();
  return Invalid("a node's name has 1 to 63 letters, digits, dots, dashes and underscores");
}

std::string FormatToken(const Token& token) {
  std::vector<std::string> members;
  members.reserve(token.members.size());
  for (const env::Address& address : token.members) members.push_back(address.text);
  return "# A token of Cairn. Keep it secret.\n"
         "name: " +
         token.name + "\nmembers: " + Join(members, ",") +
         "\ncluster: " + log::Hex(token.key.cluster.value) +
         "\nstore: " + log::Hex(token.key.store) + "\nid: " + std::to_string(token.key.token) +
         "\nsecret: " + Hex(token.key.secret) + "\n";
}

Result<Token> ParseToken(std::string_view text) {
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  std::map<std::string_view, std::string_view> fields;
  for (const std::string_view whole : Split(text, '\n')) {
    const std::string_view line = Trim(whole);
    if (line.empty() || line.starts_with('#')) continue;
    const size_t colon = line.find(':');
    if (colon == std::string_view::npos) return Invalid("it is not a token");
    if (!fields.emplace(Trim(line.substr(0, colon)), Trim(line.substr(colon + 1))).second)
      return Invalid("it has a line twice");
  }
  Token token;
  token.name = fields["name"];
  if (!CheckNodeName(token.name).ok()) return BadTokenField("name");
  for (const std::string_view address : SplitList(fields["members"]))
    token.members.push_back({std::string(address)});
  if (token.members.empty()) return BadTokenField("members");
  if (!ParseTokenId(fields["cluster"], &token.key.cluster.value)) return BadTokenField("cluster");
  if (!ParseTokenId(fields["store"], &token.key.store)) return BadTokenField("store");
  token.key.secret = FromHex(fields[kLastTokenField]).value_or("");
  if (2 * token.key.secret.size() != kSecretDigits) return BadTokenField(kLastTokenField);
  if (!fields.contains("id")) return Invalid("it is a token of 0.3.0, and those work no more");
  if (!ParseTokenId(fields["id"], &token.key.token, 10)) return BadTokenField("id");
  return token;
}

}  // namespace cairn::objects
