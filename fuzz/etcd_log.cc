// The target etcd_log: the log that etcd's tools write at a restore. It is read as it is, and again
// with the right checksums.
#include "src/services/etcd/restore/etcd_log.h"

#include "fuzz/target.h"
#include "src/services/etcd/restore/etcd_log_harness.h"

namespace cairn::etcd::restore::etcd_log_target {

// Leaves out the padding.
std::string WithChecksums(std::string_view log) {
  boost::crc_optimal<32, 0x1EDC6F41, 0xFFFFFFFF, 0xFFFFFFFF, true, true> crc;
  std::string sealed;
  for (WireReader in(log); !in.rest().empty();) {
    const uint64_t length = in.U64();
    std::string record(in.Bytes(length % 1024));
    in.Bytes(length >> 56 & 7);
    std::string_view data;
    for (ProtoReader fields(record); fields.Next();) {
      if (fields.key() == ProtoKey(3, ProtoType::kBytes)) data = fields.bytes();
    }
    crc.process_bytes(data.data(), data.size());
    ProtoWriter(&record).Varint(2, crc.checksum());  // the last one counts
    WireWriter(&sealed).U64(record.size());
    sealed += record;
  }
  return sealed;
}

void Read(std::string_view input) {
  for (const std::string& log : {std::string(input), WithChecksums(input)}) {
    const Result<EtcdRestore> restore = ReadEtcdRestoreLog(log);
    if (!restore.ok()) continue;
    CHECK_EQ(std::ranges::count(restore->members, restore->self, &membership::Member::id), 1);
    for (const membership::Member& member : restore->members) {
      CHECK(membership::DecodeMember(EncodeMember(member)).value() == member);
    }
  }
}

std::vector<std::string> Seeds() {
  EtcdLogWriter log(ClusterId(9), NodeId(1),
                    {{NodeId(1), "m1", {"http://a:1"}, {}}, {NodeId(2), "m2", {"http://b:1"}, {}}});
  const std::string restored = log.bytes();
  CHECK(ReadEtcdRestoreLog(WithChecksums(restored)).ok());
  log.AddWrite();
  return {restored, log.bytes()};
}

const bool kAdded = fuzz::AddTarget("etcd_log", {Read, Seeds});

}  // namespace cairn::etcd::restore::etcd_log_target
