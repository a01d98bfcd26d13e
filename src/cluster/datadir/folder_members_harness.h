// For tests: simulated members that begin with their data directories, as processes do, and work on
// the directories of those that do not run.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <utility>

#include "src/cluster/datadir/folder.h"
#include "src/cluster/datadir/identity.h"
#include "src/cluster/member/trio_harness.h"

namespace cairn::datadir {

inline constexpr char kWal[] = "/data/member/wal";

class FolderMembers : public member::TrioBase {
 protected:
  // The first `size` machines have members.
  explicit FolderMembers(size_t size) : TrioBase(1), size_(size) {
    folder_.data_dir = "/data";
    folder_.segment_bytes = 64 << 10;
    folder_.files = member::SimFilesKind();
  }

  // Who the member is when it starts for the first time.
  Identity NewIdentity(size_t i) const {
    Identity identity;
    identity.cluster = cluster_;
    identity.self = first_[i].id;
    identity.name = "m";
    identity.token = "sim";
    identity.first_members.assign(first_.begin(), first_.begin() + static_cast<int>(size_));
    return identity;
  }

  // As a process does: the identity comes from the folder.
  void Begin(size_t i) {
    member::TrioBase::Start(i, [this, i](member::MemberOptions& o, env::sim::Process& process) {
      env::FileSystem& files = process.env().files;
      EXPECT_TRUE(files.CreateDirectories("/data/member").ok());
      auto found = ReadIdentity(files, "/data");
      if (!found.ok()) {
        Identity identity = NewIdentity(i);
        identity.complete = true;
        EXPECT_TRUE(WriteIdentity(files, "/data", identity).ok());
        found = ReadIdentity(files, "/data");
      }
      o.speaks = speaks_;
      o.cluster = found->identity.cluster;
      o.members = found->identity.first_members;
      o.alone_at_start = found->identity.alone();
      o.note_log = [&files](uint64_t log_id) {
        auto now = ReadIdentity(files, "/data");
        if (!now.ok()) return now.status();
        now->identity.log = log_id;
        return WriteIdentity(files, "/data", now->identity);
      };
      o.wal.directory = kWal;
      o.wal.segment_bytes = 1 << 20;
      o.store_folder = "/data/member/store";
      o.restart = [&process] { process.Crash(env::sim::CrashKind::kProcess); };
      o.replica.heartbeat_interval = env::milliseconds(50);
      o.replica.election_timeout = env::milliseconds(500);
      o.scrub.pause = env::seconds(1);
      o.membership.strict_reconfig_check = false;  // nobody publishes names here
    });
    world_.RunFor(env::Duration(0));
  }
  bool Leads(size_t i) {
    return members_[i] != nullptr && members_[i]->replica().leader() == first_[i].id;
  }

  // A process that uses the folder without being a member. `forget` destroys all that `use` has
  // made with its env.
  void Offline(size_t i, const std::function<void(env::sim::Process&)>& use,
               std::function<void()> forget) {
    hosts_[i]->Start([&use, forget = std::move(forget)](env::sim::Process& process) {
      process.OnDeath([forget] { forget(); });
      use(process);
    });
    world_.RunFor(env::seconds(5));
    Kill(i);
  }

  const size_t size_;
  version::Range speaks_;
  OfflineFolder folder_;
};

}  // namespace cairn::datadir
