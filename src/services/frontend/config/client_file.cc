#include "src/services/frontend/config/client_file.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/services/frontend/config/plain_text.h"
#include "src/services/frontend/config/spelling.h"

namespace cairn::config {
namespace {

constexpr std::string_view kWrittenByLogin = "# From `cairn login`.\n";

struct TextKey {
  std::string_view name;
  std::string ClientFile::*field;
  bool is_path;
};
constexpr auto kTextKeys = std::to_array<TextKey>({
    {"cacert", &ClientFile::cacert, true},
    {"cert", &ClientFile::cert, true},
    {"key", &ClientFile::key, true},
    {"user", &ClientFile::user, false},
    {"password-file", &ClientFile::password_file, true},
    {"s3-endpoint", &ClientFile::s3_endpoint, false},
    {"access-key-file", &ClientFile::access_key_file, true},
});

Status CheckKey(const std::string& key) {
  std::vector<std::string_view> known = {"endpoints", "endpoints-file", "other-sites"};
  for (const TextKey& each : kTextKeys) known.push_back(each.name);
  if (std::ranges::count(known, key) > 0) return OkStatus();
  if (key == "password")
    return Invalid(Quoted(key) + ": put the password into a file, and name it: password-file");
  return Invalid(Quoted(key) + " is not a key" + DidYouMean(key, known, "") + "; there are " +
                 Join(std::vector<std::string>(known.begin(), known.end()), ", "));
}

using Values = std::map<std::string, std::string, std::less<>>;

// One mapping of texts and lists of texts, in YAML's block or flow style. Items are joined with commas.
class FlatYaml {
 public:
  explicit FlatYaml(std::string_view text) : text_(text), rest_(text) {}

  Result<Values> Read() {
    Values values;
    SkipToKey();
    in_braces_ = Take("{");
    for (SkipToKey(); !rest_.empty(); SkipToKey()) {
      if (in_braces_ && (Take(",") || Take("}"))) continue;
      key_at_ = text_.size() - rest_.size();
      Result<std::string> key = Scalar(":=");
      if (!key.ok()) return key.status();
      absl::AsciiStrToLower(&*key);
      std::ranges::replace(*key, '_', '-');
      SkipBlanks();
      if (!Take(":") && !Take("=")) return Invalid("write the line as KEY: VALUE");
      if (Status s = CheckKey(*key); !s.ok()) return s;
      const Result<std::vector<std::string>> items = Value();
      if (!items.ok()) return items.status();
      if (items->size() > 1 && *key != "endpoints" && *key != "other-sites" &&
          *key != "s3-endpoint")
        return Invalid(*key + " takes one value, but " + Quoted(items->back()) + " follows");
      if (!values.emplace(*key, Join(*items, ",")).second)
        return Invalid(*key + " is there twice; remove one");
    }
    return values;
  }

  // Of the last key.
  size_t line() const { return 1 + std::ranges::count(text_.substr(0, key_at_), '\n'); }

 private:
  bool Take(std::string_view text) {
    if (!rest_.starts_with(text)) return false;
    rest_.remove_prefix(text.size());
    return true;
  }
  std::string_view TakeUpTo(size_t end) {
    const std::string_view taken = rest_.substr(0, end);
    rest_.remove_prefix(taken.size());
    return taken;
  }
  // Also skips a comment.
  void SkipBlanks() {
    TakeUpTo(rest_.find_first_not_of(" \t"));
    if (rest_.starts_with('#')) TakeUpTo(rest_.find('\n'));
  }
  void SkipLines() {
    for (SkipBlanks(); Take("\n");) SkipBlanks();
  }
  void SkipToKey() {
    for (SkipLines(); Take("---") || Take("...") || rest_.starts_with('%'); SkipLines()) {
      if (rest_.starts_with('%')) TakeUpTo(rest_.find('\n'));
    }
  }
  size_t ColumnOf(size_t at) const { return at - (text_.substr(0, at).rfind('\n') + 1); }
  // Whether the text goes on below the last key, rather than with the next one.
  bool Continues() const {
    const std::string_view line = rest_.substr(0, rest_.find('\n'));
    return !line.empty() && ColumnOf(text_.size() - rest_.size()) > ColumnOf(key_at_) &&
           line.find(": ") == line.npos && !line.ends_with(':');
  }

  Result<std::string> InQuotes() {
    const char quote = TakeUpTo(1)[0];
    std::string text;
    while (!rest_.empty() && rest_[0] != '\n') {
      if (quote == '\'' && Take("''")) {
        text += quote;
      } else if (quote == '"' && Take("\\/")) {
        text += '/';
      } else if (Take({&quote, 1})) {
        if (quote == '\'' || absl::CUnescape(text, &text)) return text;
        return Invalid("a backslash in double quotes begins an escape; use single quotes");
      } else {
        text += TakeUpTo(quote == '"' && rest_[0] == '\\' ? 2 : 1);
      }
    }
    return Invalid("the quote is not closed");
  }

  // Without quotes, it ends at any of `stops`, at a comment, or with the line.
  Result<std::string> Scalar(const std::string& stops) {
    if (rest_.starts_with('"') || rest_.starts_with('\'')) return InQuotes();
    const std::string_view text = Trim(TakeUpTo(
        std::min({rest_.find_first_of(stops + '\n'), rest_.find(" #"), rest_.find("\t#")})));
    if (text.find_first_of("&*!{") == 0)
      return Invalid("anchors, tags and sections are not read here; write plain values");
    return std::string(text == "~" || text == "null" ? "" : text);
  }

  Result<std::vector<std::string>> Value() {
    const std::string stops = in_braces_ ? ",}" : "";
    std::vector<std::string> items;
    const auto add = [&](const std::string& until) {
      Result<std::string> item = Scalar(until);
      if (item.ok()) items.push_back(*item);
      SkipLines();
      return item.status();
    };
    SkipBlanks();
    if (Take("|") || Take(">")) TakeUpTo(rest_.find('\n'));
    const bool below = rest_.starts_with('\n');
    SkipLines();
    Status status;
    if (Take("[")) {
      for (SkipLines(); status.ok() && !Take("]"); SkipLines()) {
        if (rest_.empty()) return Invalid("the list is not closed with ]");
        if (!Take(",")) status = add(",]");
      }
    } else if (below && rest_.starts_with("- ")) {
      while (status.ok() && Take("- ")) {
        SkipBlanks();
        status = add(stops);
      }
    } else {
      if (!below) status = add(stops);
      while (status.ok() && !in_braces_ && Continues()) status = add(stops);
    }
    if (!status.ok()) return status;
    return items;
  }

  const std::string_view text_;
  std::string_view rest_;
  size_t key_at_ = 0;
  bool in_braces_ = false;
};

Status ReadEndpointList(std::string list, const ClientFile& file,
                        std::vector<membership::Url>* to) {
  std::ranges::replace_if(list, absl::ascii_isspace, ',');
  for (const std::string_view text : SplitList(list)) {
    auto url = ParseClientUrl(std::string(text), !file.cacert.empty() || !file.cert.empty());
    if (!url.ok()) return url.status();
    to->push_back(*std::move(url));
  }
  return OkStatus();
}

std::string UsualGateways(const std::vector<membership::Url>& endpoints) {
  std::vector<std::string> gateways;
  for (const membership::Url& url : endpoints) {
    if (!url.port.empty()) gateways.push_back(url.text.substr(0, url.text.rfind(':')) + ":9000");
  }
  return Join(gateways, ",");
}

Status TakeValues(env::FileSystem& files, Values values, const std::string& home,
                  ClientFile* file) {
  const auto place = [&](const std::string& path) {
    if (path.starts_with("~/")) return home + path.substr(1);
    return path.empty() || path.starts_with('/') ? path : env::ParentOf(file->path) + "/" + path;
  };
  for (const TextKey& key : kTextKeys) {
    const std::string& value = values[std::string(key.name)];
    file->*key.field = key.is_path ? place(value) : value;
  }
  std::string list = values["endpoints"];
  if (const std::string path = place(values["endpoints-file"]); !path.empty()) {
    // A member keeps this list up to date, in a folder that only root may enter.
    const Result<std::string> text = env::ReadWholeFile(files, path);
    if (!text.ok() && list.empty()) {
      const bool denied = text.status().code() == StatusCode::kPermissionDenied;
      return Invalid("endpoints-file: " + text.status().message() +
                     (denied ? "; use sudo, or get your own file with `cairn login HOST`" : ""));
    }
    if (text.ok() && !Trim(*text).empty()) list = PlainText(*text);
  }
  if (Status s = ReadEndpointList(list, *file, &file->endpoints); !s.ok()) return s;
  if (Status s = ReadEndpointList(values["other-sites"], *file, &file->other_sites); !s.ok())
    return s;
  if (file->cert.empty() != file->key.empty()) return Invalid("give both cert and key, or none");
  if (file->user.empty() && !file->password_file.empty())
    return Invalid("password-file needs a user");
  if (file->user.find(':') != std::string::npos)
    return Invalid("user is only a name; name a file with the password in password-file");
  if (file->endpoints.empty() && !(file->cert.empty() && file->user.empty()))
    return Invalid("it names no member; add a line like: endpoints: https://m1:2379");
  if (file->s3_endpoint.empty()) file->s3_endpoint = UsualGateways(file->endpoints);
  if (file->s3_endpoint.empty() && !file->access_key_file.empty())
    return Invalid("access-key-file needs a line like: s3-endpoint: https://m1:9000");
  return OkStatus();
}

}  // namespace

Result<membership::Url> ParseClientUrl(std::string text, bool tls) {
  if (text.find("://") == std::string::npos) text = (tls ? "https://" : "http://") + text;
  while (text.ends_with('/')) text.pop_back();
  const bool has_port = text.find(':') != text.rfind(':') && !text.ends_with(']');
  return membership::ParseUrl(has_port || text.starts_with("unix") ? text : text + ":2379");
}

bool IsFromLogin(std::string_view text) { return text.starts_with(kWrittenByLogin); }

std::string OwnClientFile(VariableOf variable) {
  const std::string folder = variable("XDG_CONFIG_HOME"), home = variable("HOME");
  if (folder.starts_with('/')) return folder + "/cairn/client.yml";
  return home.empty() ? "" : home + "/.config/cairn/client.yml";
}

Result<ClientFile> LoadClientFile(env::FileSystem& files, const std::string& named,
                                  VariableOf variable) {
  ClientFile file;
  file.path = named.empty() ? variable(kClientFileVariable) : named;
  for (const std::string& usual : {OwnClientFile(variable), std::string(kMachineClientFile)}) {
    if (file.path.empty() && !usual.empty() && files.Exists(usual)) file.path = usual;
  }
  if (file.path.empty() || file.path == "/dev/null") return ClientFile();
  const Result<std::string> bytes = env::ReadWholeFile(files, file.path);
  if (!bytes.ok()) return Invalid("the client file cannot be read: " + bytes.status().message());
  const std::string text = PlainText(*bytes), name = "the client file " + file.path;
  if (text.find('\0') != std::string::npos) return Invalid(name + " is not text");
  if (text.find("ETCDCTL_ENDPOINTS=") != std::string::npos)
    return Invalid(name + " is a script for the shell; source it, or name client.yml");
  file.from_login = IsFromLogin(text);
  FlatYaml yaml(text);
  Result<Values> values = yaml.Read();
  if (!values.ok())
    return Invalid(name + ", line " + std::to_string(yaml.line()) + ": " +
                   values.status().message());
  if (Status s = TakeValues(files, *std::move(values), variable("HOME"), &file); !s.ok())
    return Invalid(name + ": " + s.message());
  return file;
}

Status CheckLoginIsReadable(env::FileSystem& files, const ClientFile& file) {
  for (const std::string& path : {file.key, file.cert, file.password_file}) {
    if (path.empty()) continue;
    const Status why = files.Open(path, env::OpenMode::kRead).status();
    if (why.ok()) continue;
    if (why.code() != StatusCode::kPermissionDenied)
      return Invalid("the client file " + file.path + ": " + why.message());
    return Invalid("the client file " + file.path + " logs in with " + path +
                   ", which you may not read; use sudo, name your own user, or get your own file "
                   "with `cairn login " +
                   file.endpoints.front().text + " --user NAME`");
  }
  return OkStatus();
}

std::string FormatClientFile(const ClientFile& file) {
  std::string text(file.from_login ? kWrittenByLogin : "");
  text += "endpoints: " + Quoted(Join(membership::TextsOf(file.endpoints), ",")) + "\n";
  if (!file.other_sites.empty())
    text += "other-sites: " + Quoted(Join(membership::TextsOf(file.other_sites), ",")) + "\n";
  for (const TextKey& key : kTextKeys) {
    if (!(file.*key.field).empty())
      text += std::string(key.name) + ": " + Quoted(file.*key.field) + "\n";
  }
  return text;
}

}  // namespace cairn::config
