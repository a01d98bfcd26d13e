// For tests of the flags of etcd's service.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "src/config/config.h"
#include "src/services/etcd/config/etcd_flags.h"

namespace cairn::config {

struct EtcdAndWarnings : EtcdConfig {
  std::vector<std::string> warnings;
};

inline Result<EtcdAndWarnings> MakeEtcd(std::vector<std::string> arguments) {
  arguments.emplace_back("--data-dir=d");
  FlagTable table = ProcessFlags();
  table.Add(EtcdFlags());
  const auto values = ReadFlags(table, arguments, {});
  if (!values.ok()) return values.status();
  Config member = MakeConfig(*values).value();
  auto config = ReadEtcd(*values, &member);
  if (!config.ok()) return config.status();
  return EtcdAndWarnings{*std::move(config), member.warnings};
}

inline EtcdAndWarnings Read(const std::vector<std::string>& arguments) {
  auto config = MakeEtcd(arguments);
  EXPECT_TRUE(config.ok()) << config.status();
  return config.ok() ? *config : EtcdAndWarnings();
}

inline std::string ErrorOf(const std::string& argument) {
  const auto config = MakeEtcd({argument});
  EXPECT_EQ(config.status().code(), StatusCode::kInvalidArgument) << argument;
  return config.status().message();
}

}  // namespace cairn::config
