// Reads just enough of etcd's write-ahead log to recognise the one that `etcdctl snapshot restore`
// and `etcdutl snapshot restore` write. That log only says who the members are.
//
//     log     = frame* zeros
//     frame   = length:u64 record padding    the top byte of `length` counts the padding
//     record  = protobuf { 1: type, 2: CRC-32C of all data so far, 3: data }
//
// A restore writes the ids, an entry of term 1 for each member, Raft's state in term 1, and the mark
// of a snapshot after these entries. An etcd that votes, or hears of a leader, adds a later term.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/cluster/membership/member.h"

namespace cairn::etcd::restore {

// The cluster that a restore was told to make.
struct EtcdRestore {
  ClusterId cluster;
  NodeId self;                              // one of `members`
  std::vector<membership::Member> members;  // in order of id; ids, names and peer URLs
};

// The log of a restore ends long before this.
inline constexpr size_t kEtcdLogBytesToRead = 1 << 20;

// `log` is the beginning of the first file. An error's message continues "holds data of etcd, and":
//   FailedPrecondition  etcd has run with this log
//   DataLoss            it is damaged, or the restore did not finish
Result<EtcdRestore> ReadEtcdRestoreLog(std::string_view log);

}  // namespace cairn::etcd::restore
