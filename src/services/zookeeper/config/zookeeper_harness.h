// For tests of the settings for ZooKeeper's protocol.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "src/base/text.h"
#include "src/config/config.h"
#include "src/services/zookeeper/config/zoo_cfg.h"

namespace cairn::config {

using Files = std::map<std::string, std::string>;

struct Made : Config {
  ZooKeeperConfig zookeeper;
};

inline const FlagTable& Table() {
  static const FlagTable kTable = [] {
    FlagTable table = ProcessFlags();
    table.Add(ZooKeeperFlags());
    return table;
  }();
  return kTable;
}

// A file "zoo.cfg" is given as such. *made gets the flags that it stands for.
inline Result<Made> Make(std::vector<std::string> flags, const Files& files = {},
                         FlagValues* made = nullptr) {
  const auto read = [&](const std::string& path) -> Result<std::string> {
    if (files.contains(path)) return files.at(path);
    return Status(StatusCode::kNotFound, path + ": no such file");
  };
  if (files.contains("zoo.cfg")) flags.emplace_back("--zookeeper-config-file=zoo.cfg");
  FlagValues values = *ReadFlags(Table(), flags, {});
  if (Status s = AddZooCfg(read, &values); !s.ok()) return s;
  if (made != nullptr) *made = values;
  Result<Config> config = MakeConfig(values);
  if (!config.ok()) return config.status();
  const Result<ZooKeeperConfig> own = ReadZooKeeper(values, read, &*config);
  if (!own.ok()) return own.status();
  return Made{*config, *own};
}

inline std::string Addresses(const std::vector<membership::Url>& urls) {
  std::string text;
  for (const membership::Url& url : urls)
    text += (text.empty() ? "" : " ") + ZooKeeperAddress(url).text;
  return text;
}

inline void ExpectIn(const std::string& text, const std::string& part) {
  EXPECT_NE(text.find(part), std::string::npos) << "no " << part << " in: " << text;
}

}  // namespace cairn::config
