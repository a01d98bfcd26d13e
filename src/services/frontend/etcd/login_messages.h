// Encodes a login request and reads its response, so that a client needs no protobuf classes.
#pragma once

#include <string>
#include <string_view>

#include "src/base/proto.h"

namespace cairn::etcd {

inline constexpr std::string_view kLoginPath = "/etcdserverpb.Auth/Authenticate";

inline std::string LoginRequest(std::string_view name, std::string_view password) {
  constexpr uint32_t kNameField = 1, kPasswordField = 2;
  std::string message;
  ProtoWriter writer(&message);
  writer.Bytes(kNameField, name);
  writer.Bytes(kPasswordField, password);
  return message;
}

inline std::string TokenOfLogin(std::string_view response) {
  constexpr uint32_t kTokenField = 2;
  std::string token;
  for (ProtoReader reader(response); reader.Next();) {
    if (reader.key() == ProtoKey(kTokenField, ProtoType::kBytes)) token = reader.bytes();
  }
  return token;
}

}  // namespace cairn::etcd
