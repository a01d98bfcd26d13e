// For tests: writes etcd's log (etcd_log.h).
#pragma once

#include <boost/crc.hpp>
#include <cstdint>
#include <string>
#include <vector>

#include "src/base/proto.h"
#include "src/base/wire.h"
#include "src/cluster/membership/member.h"

namespace cairn::etcd::restore {

class EtcdLogWriter {
 public:
  // Begins with what a restore writes. Each member has one URL.
  EtcdLogWriter(ClusterId cluster, NodeId self, const std::vector<membership::Member>& members) {
    Add(4, "");
    Add(1, Message({self.value, cluster.value}));
    Add(5, "");
    uint64_t index = 0;
    for (const membership::Member& m : members) {
      const std::string json =
          R"({"peerURLs":[")" + m.peer_urls.at(0) + R"("],"name":")" + m.name + R"("})";
      Add(2, Message({1, 1, ++index}, Message({0, 0, m.id.value}, json)));
    }
    AddTerm(1);
    Add(5, Message({index, 1}));
  }

  void AddTerm(uint64_t term) { Add(3, Message({term})); }
  void AddWrite() { Add(2, Message({0, 1, 100}, "a put")); }
  const std::string& bytes() const { return bytes_; }

 private:
  // The numbers are the first fields, and `last` follows them.
  static std::string Message(const std::vector<uint64_t>& numbers, const std::string& last = "") {
    std::string message;
    ProtoWriter out(&message);
    uint32_t field = 1;
    for (const uint64_t number : numbers) out.Varint(field++, number);
    out.Bytes(field, last);
    return message;
  }

  void Add(uint64_t type, const std::string& data) {
    crc_.process_bytes(data.data(), data.size());
    const std::string record = Message({type, crc_.checksum()}, data);
    const uint64_t padding = (8 - record.size() % 8) % 8;
    WireWriter(&bytes_).U64(record.size() | (padding == 0 ? 0 : (0x80 | padding) << 56));
    bytes_ += record + std::string(padding, '\0');
  }

  boost::crc_optimal<32, 0x1EDC6F41, 0xFFFFFFFF, 0xFFFFFFFF, true, true> crc_;
  std::string bytes_;
};

}  // namespace cairn::etcd::restore
