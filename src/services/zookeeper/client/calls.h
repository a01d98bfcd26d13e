// The requests that a Client sends. Their names and arguments are ZooKeeper's.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/services/zookeeper/wire/protocol.h"

namespace cairn::zookeeper {

struct Call {
  Op op = Op::kPing;
  std::string body{};
};

namespace call {

// `acl` is an encoded vector<ACL>.
Call Create(std::string_view path, Data data, CreateMode mode = CreateMode::kPersistent,
            std::string_view acl = kOpenAcl);
Call Delete(std::string_view path, int32_t version = kAnyVersion);
Call SetData(std::string_view path, Data data, int32_t version = kAnyVersion);
Call SetAcl(std::string_view path, std::string_view acl, int32_t version = kAnyVersion);
Call Check(std::string_view path, int32_t version);
Call Multi(std::span<const Call> calls);

Call Exists(std::string_view path, bool watch = false);
Call GetData(std::string_view path, bool watch = false);
// The reply has the names, and then the Stat.
Call GetChildren(std::string_view path, bool watch = false);
Call GetAcl(std::string_view path);
Call CountDescendants(std::string_view path);
Call Sync();
Call AddWatch(std::string_view path, bool recursive);

Call ImportBegin(int64_t zxid);
Call ImportNode(std::string_view path, Data data, std::string_view acl, const Stat& stat);
Call ImportEnd(int64_t zxid);

}  // namespace call

// Reads a vector<string>, and sorts it.
std::vector<std::string> ReadSortedNames(JuteReader& reader);

}  // namespace cairn::zookeeper
