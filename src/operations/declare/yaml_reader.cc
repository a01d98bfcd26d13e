#include "src/operations/declare/yaml_reader.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <set>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/services/frontend/config/spelling.h"
#include "src/services/frontend/config/values.h"
#include "src/services/frontend/config/yaml_document.h"

namespace cairn::declare {
namespace {

std::string JsonString(const std::string& text) {
  return boost::json::serialize(boost::json::string(text));
}

// Without a blank after its colon, a name runs on into its value, which may be a secret.
std::string FirstWordOf(const std::string& name) {
  return name.substr(0, name.find_first_of(":= "));
}

}  // namespace

const YamlReader::Item* YamlReader::Fields::operator[](const std::string& name) const {
  const auto found = items.find(name);
  return found != items.end() ? &found->second : nullptr;
}

std::string YamlReader::Where(const Item& item) const {
  return path_ + ", line " + std::to_string(item.line);
}

void YamlReader::Refuse(const Item& item, const std::string& why) {
  if (status_.ok()) status_ = Invalid(Where(item) + ": " + why);
}

void YamlReader::Check(const Item& item, const Status& status) {
  if (!status.ok()) Refuse(item, status.message());
}

bool YamlReader::Spend(const Item& item, size_t bytes) {
  constexpr size_t kMostBytes = 16 << 20;
  spent_bytes_ += bytes;
  if (spent_bytes_ > kMostBytes)
    Refuse(item, "with its aliases and the files that it names, this exceeds 16 MiB; split it");
  return status_.ok();
}

bool YamlReader::SpendOn(const Item& item) {
  constexpr size_t kBytesOfItem = 32;
  return Spend(item, kBytesOfItem + item.name.size() + item.value.Scalar().size());
}

YamlReader::Item YamlReader::Parse(std::string_view text) {
  const Result<YAML::Node> root = config::ParseYamlDocument(text);
  if (!root.ok()) {
    status_ = Invalid(path_ + ", " + root.status().message());
    return {"", YAML::Node(), 1};
  }
  Item file{"the file", *root, root->IsNull() ? 1 : root->Mark().line + 1};
  if (root->IsNull()) Refuse(file, "the file declares nothing");
  return file;
}

std::vector<YamlReader::Item> YamlReader::Entries(const Item* item) {
  std::vector<Item> entries;
  if (item == nullptr || item->value.IsNull() || !status_.ok()) return entries;
  const std::string advice =
      item->name + " needs lines of the form `NAME:`, each with its settings indented below";
  if (item->value.IsScalar()) Refuse(*item, advice);
  const bool is_map = item->value.IsMap();
  std::set<std::string> names;
  for (const auto& each : item->value) {
    const YAML::Node& name = is_map ? each.first : static_cast<const YAML::Node&>(each);
    // YAML takes the operator Null of a policy for no value.
    entries.push_back({name.IsNull() && item->name == "Condition" ? "Null" : name.Scalar(),
                       is_map ? each.second : YAML::Node(), name.Mark().line + 1});
    const Item& entry = entries.back();
    if (entry.name.empty()) Refuse(entry, advice);
    if (!names.insert(entry.name).second) Refuse(entry, Quoted(entry.name) + " comes twice");
    if (!SpendOn(entry)) return {};
  }
  return entries;
}

YamlReader::Fields YamlReader::FieldsOf(const Item& item, std::string_view known) {
  const std::vector<std::string_view> names = Split(known, ' ');
  const std::string all = Join({names.begin(), names.end()}, ", ");
  if (!item.value.IsMap() && !item.value.IsNull())
    Refuse(item, item.name + " takes settings of the form `NAME: VALUE`, namely " + all);
  Fields fields;
  for (const Item& entry : Entries(&item)) {
    fields.items.emplace(entry.name, entry);
    if (std::ranges::count(names, entry.name) > 0) continue;
    const std::string word = FirstWordOf(entry.name);
    if (word != entry.name && std::ranges::count(names, word) > 0)
      Refuse(entry, "write a colon and a blank after " + word);
    Refuse(entry, item.name + " has no setting " + Quoted(word) +
                      config::DidYouMean(word, names, "") + "; it takes " + all);
  }
  return fields;
}

std::vector<YamlReader::Item> YamlReader::List(const Item* item) {
  if (item == nullptr || !status_.ok()) return {};
  if (!item->value.IsSequence()) return {*item};
  std::vector<Item> items;
  for (const auto& each : item->value) {
    items.push_back({item->name, each, each.IsNull() ? item->line : each.Mark().line + 1});
    if (!SpendOn(items.back())) return {};
  }
  return items;
}

std::string YamlReader::Text(const Item& item) {
  const std::string& text = item.value.Scalar();
  if (text.empty()) Refuse(item, item.name + " needs one plain value");
  if (!IsUtf8(text)) Refuse(item, "this is not UTF-8; save the file in that encoding");
  if (text.starts_with("\u201c") || text.starts_with("\u2018"))
    Refuse(item, "write straight quotes, not curly ones");
  return text;
}

std::optional<bool> YamlReader::Bool(const Item* item) {
  if (item == nullptr) return std::nullopt;
  const std::optional<bool> on = config::ParseBool(Text(*item));
  if (!on) Refuse(*item, item->name + " is true or false");
  return on;
}

std::optional<uint64_t> YamlReader::Quota(const Item* item) {
  if (item == nullptr) return std::nullopt;
  const std::string text = absl::AsciiStrToLower(Text(*item));
  const std::optional<int64_t> bytes = config::ParseSize(text);
  if (!bytes && text != "none") Refuse(*item, "a quota is a size such as 500MB or 8GiB, or none");
  return static_cast<uint64_t>(bytes.value_or(0));
}

bool YamlReader::MayDescend(const Item& item, int depth) {
  constexpr int kMostDepth = 12;
  if (depth > kMostDepth) Refuse(item, "this is too deep");
  if (item.value.IsNull()) Refuse(item, item.name + " has no value");
  return status_.ok();
}

std::string YamlReader::Json(const Item& item, int depth) {
  if (!MayDescend(item, depth) || item.value.IsScalar()) return JsonString(item.value.Scalar());
  const bool is_map = item.value.IsMap();
  std::vector<std::string> parts;
  for (const Item& each : is_map ? Entries(&item) : List(&item))
    parts.push_back((is_map ? JsonString(each.name) + ":" : "") + Json(each, depth + 1));
  return (is_map ? "{" : "[") + Join(parts, ",") + (is_map ? "}" : "]");
}

s3::XmlElement YamlReader::Xml(const Item& item, int depth) {
  s3::XmlElement element{item.name, item.value.Scalar()};
  if (!MayDescend(item, depth) || item.value.IsScalar()) return element;
  for (const Item& entry : Entries(&item)) {
    // A rule that loses a part of its filter deletes more.
    if (entry.value.IsSequence() && !entry.name.ends_with('s'))
      Refuse(entry, entry.name + " is not a list");
    for (Item& each : List(&entry)) {
      if (entry.value.IsSequence() && each.name.ends_with('s')) each.name.pop_back();
      element.children.push_back(Xml(each, depth + 1));
    }
  }
  return element;
}

}  // namespace cairn::declare
