// Conversion: turns the data directory that `etcdctl snapshot restore` or `etcdutl snapshot restore`
// wrote into that of a member, before its first start. As in etcd, the directory says who the members
// are, and the --initial flags do not count.
//
//     1. build converting/member from member/snap/db; etcd's files do not change
//     2. rename member to converting/etcd
//     3. rename converting/member to member
//     4. remove etcd's files and converting
//
// After a crash in step 1 everything is built again, because the operator may have restored another
// backup since. After a later crash, the remaining steps follow.
//
// A directory in which etcd has run is refused. Its log may hold writes that its database lacks, and
// the databases of the members may differ.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/datadir/folder.h"
#include "src/cluster/membership/member.h"
#include "src/cluster/membership/url.h"
#include "src/env/env.h"

namespace cairn::etcd::restore {

// The member's flags.
struct ConversionOptions {
  std::string data_dir;
  std::string wal_dir;  // `<data_dir>/member/wal` unless given
  std::string name;
  bool name_given = false;
  // Only for messages.
  std::vector<membership::Member> initial_cluster;
  std::string initial_cluster_token;
  std::vector<membership::Url> advertise_peer_urls;
  bool advertise_peer_urls_given = false;
};

// Whether the directory holds files of etcd, or an interrupted conversion.
bool NeedsConversion(env::FileSystem& files, const std::string& data_dir);

// `folder` is the member's, with files that may be created. `done` runs once, in a later turn. An
// error has one line that says what to do, and has lost nothing.
//
// Keep the returned object until then: destroying it cancels the work.
[[nodiscard]] std::shared_ptr<void> Convert(env::Env env, ConversionOptions options,
                                            datadir::OfflineFolder folder,
                                            absl::AnyInvocable<void(const Status&)> done);

}  // namespace cairn::etcd::restore
