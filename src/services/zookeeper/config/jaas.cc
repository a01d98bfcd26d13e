// The users for SASL, from the file that ZooKeeper has them in:
//
//     Server {
//       org.apache.zookeeper.server.auth.DigestLoginModule required
//       user_kafka="secret";
//     };
//
// The rules are those of Java's reader. A more lenient one would find passwords where Java finds
// none. Messages name lines, and never show their text.
#include <absl/strings/ascii.h>

#include <algorithm>
#include <map>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/services/frontend/config/plain_text.h"
#include "src/services/frontend/config/settings_kind.h"
#include "src/services/zookeeper/config/zookeeper_flags.h"

namespace cairn::config {
namespace {

class JaasReader {
 public:
  struct Option {
    std::string value;
    size_t line = 0;
  };
  using Section = std::map<std::string, Option>;  // the options of all its modules

  explicit JaasReader(std::string_view text) : rest_(text) { Advance(); }

  // The message of an error begins with the line.
  Result<std::map<std::string, Section>> Read() {
    std::map<std::string, Section> sections;
    while (kind_ != kEnd) {
      const auto [section, is_new] = sections.try_emplace(TakeText("the name of a section"));
      if (!is_new) Fail("there is a section of this name already; join the two");
      TakeSign('{');
      while (kind_ != '}' && status_.ok()) ReadModule(section->second);
      TakeSign('}');
      TakeSign(';');
    }
    if (!status_.ok()) return status_;
    return sections;
  }

 private:
  // Any other token is one character, which is also its kind.
  static constexpr int kEnd = -1, kText = -2;

  void ReadModule(Section& section) {
    constexpr std::string_view kControls = "required, requisite, sufficient or optional";
    TakeText("the class of a login module, or }");
    const std::string flag = absl::AsciiStrToLower(text_);
    if (flag != "required" && flag != "requisite" && flag != "sufficient" && flag != "optional") {
      return Expected(kControls);
    }
    TakeText(kControls);
    while (kind_ != ';' && status_.ok()) {
      const std::string name = TakeText("the name of an option, or ;");
      TakeSign('=');
      const size_t line = line_;
      section[name] = {TakeText("a value in double quotes"), line};
    }
    TakeSign(';');
  }

  std::string TakeText(std::string_view what) {
    if (kind_ != kText) Expected(what);
    std::string text = text_;
    Advance();
    return text;
  }
  void TakeSign(char sign) {
    if (kind_ != sign) Expected(std::string(1, sign));
    Advance();
  }
  void Expected(std::string_view what) {
    Fail("Java expects " + std::string(what) +
         (kind_ == '#' ? " here; a comment begins with //, not with #" : " here"));
  }
  void Fail(const std::string& why) {
    if (status_.ok()) status_ = Invalid("line " + std::to_string(line_) + ": " + why);
    kind_ = kEnd;
    rest_ = {};
  }

  static bool BeginsWord(char c) {
    return absl::ascii_isalpha(c) || c == '$' || c == '_' || c == '*' || !absl::ascii_isascii(c);
  }

  void Advance() {
    SkipBlanksAndComments();
    text_.clear();
    kind_ = rest_.empty() ? kEnd : kText;
    if (rest_.empty()) return;
    if (rest_[0] == '"') return ReadQuoted();
    if (!BeginsWord(rest_[0])) {
      kind_ = static_cast<uint8_t>(Pop());
      return;
    }
    while (!rest_.empty() && (BeginsWord(rest_[0]) || absl::ascii_isdigit(rest_[0]) ||
                              rest_[0] == '.' || rest_[0] == '-')) {
      text_ += Pop();
    }
  }

  // A single slash begins a comment too.
  void SkipBlanksAndComments() {
    while (!rest_.empty() && (rest_[0] == '/' || static_cast<uint8_t>(rest_[0]) <= ' ')) {
      size_t length = 1;
      if (rest_.starts_with("/*")) {
        length = std::min(rest_.find("*/", 2), rest_.size() - 2) + 2;
      } else if (rest_[0] == '/') {
        length = std::min(rest_.find('\n'), rest_.size());
      }
      for (; length > 0; --length) Pop();
    }
  }

  // The end of the line closes the quote.
  void ReadQuoted() {
    Pop();
    while (!rest_.empty() && rest_[0] != '\n') {
      const char c = Pop();
      if (c == '"') return;
      if (c == '\\' && !rest_.empty()) {
        ReadEscaped();
      } else {
        text_ += c;
      }
    }
  }

  void ReadEscaped() {
    const auto octal = [this] { return !rest_.empty() && rest_[0] >= '0' && rest_[0] <= '7'; };
    if (!octal()) {
      const char c = Pop();
      const size_t known = std::string_view("abfnrtv").find(c);
      text_ += known == std::string_view::npos ? c : "\a\b\f\n\r\t\v"[known];
      return;
    }
    int code = 0;
    for (int left = rest_[0] <= '3' ? 3 : 2; left > 0 && octal(); --left) {
      code = code * 8 + (Pop() - '0');
    }
    if (code >= 0x80) text_ += static_cast<char>(0xc0 | code >> 6);  // as UTF-8
    text_ += static_cast<char>(code >= 0x80 ? 0x80 | (code & 0x3f) : code);
  }

  char Pop() {
    const char c = rest_[0];
    rest_.remove_prefix(1);
    if (c == '\n') ++line_;
    return c;
  }

  std::string_view rest_;
  size_t line_ = 1;
  // The token that comes next.
  int kind_ = kEnd;
  std::string text_;
  Status status_;
};

bool HasPlaceholder(std::string_view value) {
  return value.find('}', value.find("${")) != std::string_view::npos;
}

}  // namespace

Status ReadSaslUsers(const FlagValues& values, TextOfFile read, ZooKeeperConfig* config) {
  constexpr std::string_view kFlag = "zookeeper-jaas-file", kUser = "user_";
  const std::string path(values.Get(kFlag)), section(values.Get("zookeeper-jaas-section"));
  if (path.empty()) return OkStatus();
  const auto refuse = [&](const std::string& why) {
    return Invalid(values.Shown(kFlag) + ": " + why);
  };
  const Result<std::string> text = read(path);
  if (!text.ok()) return refuse(text.status().message());
  auto sections = JaasReader(PlainText(*text)).Read();
  if (!sections.ok()) {
    return refuse(OtherKindOfSettings(*values.table, *text, path, kFlag)
                      .value_or(path + ", " + sections.status().message()));
  }
  for (const auto& [name, option] : (*sections)[section]) {
    if (!name.starts_with(kUser)) continue;
    if (HasPlaceholder(option.value)) {
      return refuse(path + ", line " + std::to_string(option.line) + ": the password of " +
                    Quoted(name) +
                    " has ${...}, which Java replaces by a system property; write the password "
                    "itself");
    }
    config->options.sasl_users[name.substr(kUser.size())] = option.value;
  }
  if (!config->options.sasl_users.empty()) return OkStatus();
  return refuse(Quoted(path) + " has no user_NAME=\"PASSWORD\" in a section " + section +
                "; capitals matter. Kerberos is not supported");
}

}  // namespace cairn::config
