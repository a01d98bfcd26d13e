// YamlReader: takes values out of a YAML or JSON file. After a mistake it reads on with empty values,
// and keeps the first error. So its callers need not check each step.
//
// Aliases can make a short file endless. So each item that it hands out counts towards one limit, and
// after a mistake all maps and lists are empty.
#pragma once

#include <yaml-cpp/yaml.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/status.h"
#include "src/services/s3/protocol/xml.h"

namespace cairn::declare {

class YamlReader {
 public:
  struct Item {
    std::string name;
    const YAML::Node value;  // assigning to a node would change the document
    int line;
  };
  struct Fields {
    std::map<std::string, Item> items;

    // Null if it is not given.
    const Item* operator[](const std::string& name) const;
  };

  explicit YamlReader(std::string path) : path_(std::move(path)) {}

  const Status& status() const { return status_; }
  std::string Where(const Item& item) const;
  void Refuse(const Item& item, const std::string& why);
  void Check(const Item& item, const Status& status);

  // Counts bytes towards the limit. False: the file is refused, for this or another reason.
  bool Spend(const Item& item, size_t bytes);

  Item Parse(std::string_view text);
  // `known` has the allowed names, with blanks between.
  Fields FieldsOf(const Item& item, std::string_view known);

  // For null, these return nothing.
  std::vector<Item> Entries(const Item* item);  // a map, or a list of bare names
  std::vector<Item> List(const Item* item);     // a single value counts as a list
  std::optional<bool> Bool(const Item* item);
  std::optional<uint64_t> Quota(const Item* item);  // 0: none

  std::string Text(const Item& item);
  // All its plain values become strings.
  std::string Json(const Item& item, int depth = 0);
  // As AWS's programs turn their JSON into XML: the list Tags becomes several elements Tag.
  s3::XmlElement Xml(const Item& item, int depth = 0);

 private:
  bool SpendOn(const Item& item);
  bool MayDescend(const Item& item, int depth);

  const std::string path_;
  Status status_;
  size_t spent_bytes_ = 0;
};

}  // namespace cairn::declare
