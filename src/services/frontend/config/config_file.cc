// The configuration file: YAML as people, templates and Windows write it.
//
// yaml-cpp 0.7 silently misreads some files. If the first line is indented, the rest becomes a
// second document; a quote that is never closed swallows the rest. Both are detected here.
#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>
#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <set>
#include <sstream>
#include <string>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/services/frontend/config/flags.h"
#include "src/services/frontend/config/plain_text.h"
#include "src/services/frontend/config/settings_kind.h"
#include "src/services/frontend/config/values.h"

namespace cairn::config {
namespace {

// Where a document should begin, yaml-cpp does not get past a comma. LoadAll then collects empty
// documents until the memory is used up.
class DeadEndFinder final : private YAML::EventHandler {
 public:
  std::optional<YAML::Mark> Find(const std::string& text) {
    std::istringstream stream(text);
    YAML::Parser parser(stream);
    for (int last = -1; parser.HandleNextDocument(*this); last = start_.pos) {
      if (start_.pos == last) return start_;
    }
    return std::nullopt;
  }

 private:
  using Mark = const YAML::Mark&;
  using Text = const std::string&;
  void OnDocumentStart(Mark mark) override { start_ = mark; }
  void OnDocumentEnd() override {}
  void OnNull(Mark, YAML::anchor_t) override {}
  void OnAlias(Mark, YAML::anchor_t) override {}
  void OnScalar(Mark, Text, YAML::anchor_t, Text) override {}
  void OnSequenceStart(Mark, Text, YAML::anchor_t, YAML::EmitterStyle::value) override {}
  void OnSequenceEnd() override {}
  void OnMapStart(Mark, Text, YAML::anchor_t, YAML::EmitterStyle::value) override {}
  void OnMapEnd() override {}

  YAML::Mark start_;
};

class FileReader {
 public:
  FileReader(std::string_view text, std::string_view path) : text_(PlainText(text)), path_(path) {}

  Status Read(FlagValues* values) {
    values_ = values;
    try {
      if (const auto dead_end = DeadEndFinder().Find(text_)) return ReadUpTo(*dead_end);
      std::vector<YAML::Node> documents = YAML::LoadAll(text_);
      std::erase_if(documents, [](const YAML::Node& d) { return d.IsNull(); });
      if (documents.size() > 1) {
        values->doubts.push_back(
            Line(documents[1].Mark()) +
            ": what begins here is ignored, as a second YAML document; indent all keys alike, and "
            "have no line --- between them");
      }
      if (documents.empty() || !documents[0].IsMap()) {
        return Invalid(std::string(path_) +
                       ": there are no keys and values in it; write lines such as name: m1, with a "
                       "blank after the colon");
      }
      return ReadTop(documents[0]);
    } catch (const YAML::Exception& e) {
      return Invalid(WhyNotYaml(e));
    }
  }

 private:
  std::string Line(const YAML::Mark& mark) const {
    return std::string(path_) + ", line " + std::to_string(mark.line + 1);
  }

  // Only the first document counts.
  Status ReadUpTo(const YAML::Mark& dead_end) {
    const std::string why =
        Line(dead_end) + ", column " + std::to_string(dead_end.column + 1) +
        ": this is not valid YAML: a comma or another sign is out of place; remove it";
    const YAML::Node first = YAML::Load(text_);
    if (!first.IsMap()) return Invalid(why);
    values_->doubts.push_back(why);
    return ReadTop(first);
  }

  Status ReadTop(const YAML::Node& top) {
    for (const auto& item : top) values_->NoteLiteral(item.first.Scalar(), item.second.Scalar());
    return ReadSection(top, "");
  }

  std::string WhyNotYaml(const YAML::Exception& e) const {
    if (e.mark.is_null()) return std::string(path_) + " is not valid YAML: " + e.msg;
    const size_t at = std::min(static_cast<size_t>(e.mark.pos), text_.size());
    const size_t begin = at == 0 ? 0 : text_.rfind('\n', at - 1) + 1;
    const std::string_view line =
        std::string_view(text_).substr(begin, text_.find('\n', begin) - begin);
    const size_t indentation = std::min(line.find_first_not_of(" \t"), line.size());
    if (line.substr(0, indentation).find('\t') != std::string_view::npos) {
      return Line(e.mark) + ": the line begins with a tab, which YAML does not allow; use blanks";
    }
    // A mistake in one line is often reported for the next line.
    return Line(e.mark) + ", column " + std::to_string(e.mark.column + 1) +
           ": this is not valid YAML: " + e.msg + ", in " + Quoted(Trim(line)) +
           " or the line before it";
  }

  // Whether a quote is never closed.
  bool IsOpen(const YAML::Node& node) const {
    const auto begin = static_cast<size_t>(std::max(node.Mark().pos, 0));
    if (!node.IsScalar() || begin >= text_.size()) return false;
    const char quote = text_[begin];
    if (quote != '"' && quote != '\'') return false;
    for (size_t at = begin + 1; at < text_.size(); ++at) {
      if (quote == '"' && text_[at] == '\\') {
        ++at;
      } else if (text_[at] == quote) {
        if (quote == '"' || text_.substr(at + 1, 1) != "'") return false;
        ++at;  // two quotes mean one
      }
    }
    return true;
  }

  // One value, without the blanks around it. The items of a list are joined with commas.
  Result<std::string> ValueOf(const YAML::Node& node, const std::string& shown) const {
    if (node.IsNull()) return std::string();
    if (node.IsScalar()) {
      if (IsOpen(node)) {
        return Invalid(shown + ": the quote that begins the value is not closed");
      }
      return std::string(Trim(node.Scalar()));
    }
    if (!node.IsSequence()) {
      return Invalid(shown + " needs a single value, not keys and values");
    }
    std::vector<std::string> items;
    for (const YAML::Node& item : node) {
      if (item.IsSequence()) return Invalid(shown + " needs a list of single values");
      auto value = ValueOf(item, shown);
      if (!value.ok()) return value;
      items.push_back(*std::move(value));
    }
    return Join(items, ",");
  }

  Status ReadSection(const YAML::Node& section, std::string_view name) {
    // Keys merged in (<<: *defaults) yield to the section's own keys.
    for (const auto& item : section) {
      if (item.first.Scalar() != "<<") continue;
      const bool one = item.second.IsMap();
      for (size_t i = 0; i < (one ? 1 : item.second.size()); ++i) {
        const YAML::Node merged = one ? item.second : item.second[i];
        if (merged.is(section)) continue;
        // Sections that merge each other would never end.
        if (++merges_ > kMostMerges) return Invalid(Line(item.first.Mark()) + ": too many <<");
        if (!merged.IsMap()) return Invalid(Line(item.first.Mark()) + ": << needs keys and values");
        if (Status s = ReadSection(merged, name); !s.ok()) return s;
      }
    }
    std::set<std::string, std::less<>> seen;
    for (const auto& item : section) {
      const std::string key = KeyOf(item.first);
      if (key == "<<") continue;
      const std::string shown =
          Line(item.first.Mark()) + ": " + (name.empty() ? "" : std::string(name) + ".") + key;
      if (!seen.insert(key).second) {
        values_->warnings.push_back(shown + " is given again; this one counts");
      }
      if (Status s = ReadItem(name, key, item.second, shown); !s.ok()) return s;
    }
    return OkStatus();
  }

  Status ReadItem(std::string_view section, const std::string& key, const YAML::Node& node,
                  const std::string& shown) {
    if (section.empty() &&
        (key == "client-transport-security" || key == "peer-transport-security")) {
      if (node.IsNull()) return OkStatus();
      if (!node.IsMap()) return Invalid(shown + " needs keys and values");
      return ReadSection(node, key);
    }
    const FlagSpec* flag = FlagOfKey(section, key);
    if (flag == nullptr) {
      values_->warnings.push_back(shown + " is unknown and ignored");
      return OkStatus();
    }
    auto value = ValueOf(node, shown);
    if (!value.ok()) return value.status();
    if (value->empty()) return OkStatus();
    if (!IsUtf8(*value)) {
      values_->doubts.push_back(shown + ": " + Quoted(*value) +
                                " is in another encoding than UTF-8; save the file as UTF-8");
    }
    if (flag->kind == FlagKind::kDuration) ReadNanoseconds(*flag, shown, &*value);
    return values_->Set(*flag, shown, *value);
  }

  // etcd reads a plain number as nanoseconds. Somebody who writes a small one means something else.
  void ReadNanoseconds(const FlagSpec& flag, const std::string& shown, std::string* value) {
    constexpr int64_t kMillisecond = 1'000'000;
    const std::optional<int64_t> number = ParsePadded(*value);
    if (!number) return;
    if (*number > 0 && *number < kMillisecond && flag.topic != FlagTopic::kNoEffect) {
      values_->doubts.push_back(shown + "=" + *value +
                                " counts nanoseconds, as in etcd; give a unit: " + *value +
                                "s or " + *value + "ms");
    }
    *value = std::to_string(*number) + "ns";
  }

  // The key in the spelling of the flags. etcd ignores capitals too.
  static std::string KeyOf(const YAML::Node& node) {
    std::string key(Trim(node.Scalar()));
    absl::AsciiStrToLower(&key);
    std::ranges::replace(key, '_', '-');
    return key;
  }

  // The flag that a key below `section` sets, or nullptr.
  const FlagSpec* FlagOfKey(std::string_view section, const std::string& key) const;

  static constexpr int kMostMerges = 100;

  const std::string text_;
  const std::string_view path_;
  FlagValues* values_ = nullptr;
  int merges_ = 0;
};

const FlagSpec* FileReader::FlagOfKey(std::string_view section, const std::string& key) const {
  const FlagTable& table = *values_->table;
  if (section.empty()) return table.Find(key);
  static const std::set<std::string, std::less<>> kTransportKeys = {"cert-file",
                                                                    "key-file",
                                                                    "client-cert-file",
                                                                    "client-key-file",
                                                                    "client-cert-auth",
                                                                    "trusted-ca-file",
                                                                    "auto-tls",
                                                                    "crl-file",
                                                                    "allowed-cn",
                                                                    "allowed-hostname",
                                                                    "skip-client-san-verification"};
  if (!kTransportKeys.contains(key)) return nullptr;
  if (section == "peer-transport-security") {
    if (key == "allowed-cn" || key == "allowed-hostname") return table.Find("peer-cert-" + key);
    return table.Find("peer-" + key);
  }
  if (key == "crl-file") return table.Find("client-crl-file");
  if (key == "allowed-hostname") return table.Find("client-cert-allowed-hostname");
  return table.Find(key);
}

}  // namespace

Result<FlagValues> ReadConfigFile(const FlagTable& table, std::string_view text,
                                  std::string_view path) {
  FlagValues values;
  values.table = &table;
  const auto other_kind = OtherKindOfSettings(table, text, path, "config-file");
  if (other_kind) values.doubts.push_back(*other_kind);
  if (Status s = FileReader(text, path).Read(&values); !s.ok()) {
    return other_kind ? Invalid(*other_kind) : s;
  }
  values.WarnOfNoEffect();
  return values;
}

std::string ToConfigFile(const FlagValues& values) {
  std::string text;
  for (std::string warning : values.warnings) {
    // It may repeat what the user wrote. A line end would end the comment.
    std::ranges::replace_if(warning, absl::ascii_iscntrl, ' ');
    text += "# " + warning + "\n";
  }
  for (const auto& [name, setting] : values.given) {
    const FlagKind kind = values.table->Find(name)->kind;
    const bool bare = kind == FlagKind::kBool || kind == FlagKind::kInteger;
    // PlainText would take some no-break spaces for blanks.
    const std::string quoted =
        absl::StrReplaceAll(Quoted(setting.value), {{"\xc2\xa0", "\\u00a0"}});
    text += name + ": " + (bare ? setting.value : quoted) + "\n";
  }
  return text;
}

}  // namespace cairn::config
