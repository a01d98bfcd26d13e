// Reads the protobuf messages of the API.
#pragma once

#include <google/protobuf/message_lite.h>

#include <concepts>
#include <string_view>

namespace cairn::etcd {

// Returns false if the bytes are malformed. src/services/etcd/state/requests.h has the same for the
// requests of KV, which are parsed without protobuf.
template <std::derived_from<google::protobuf::MessageLite> Message>
bool Parse(std::string_view bytes, Message* message) {
  return message->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

}  // namespace cairn::etcd
