#include "src/objects/node/removal.h"

#include <algorithm>

#include "src/base/quoted.h"
#include "src/cluster/member/store_handle.h"
#include "src/objects/catalog/reads.h"
#include "src/objects/node/store_kind.h"

namespace cairn::objects {
namespace {

struct RemovalVerdict {
  Status status;
};

Status CheckNoBucketIsLocked(member::StoreCopy& files) {
  catalogpb::Read read;
  read.mutable_caller()->set_is_operator(true);
  read.set_list_buckets(true);
  const Result<catalogpb::ReadReply> all = ReadAtOnce(files.store(), read);
  if (!all.ok()) return all.status();
  const auto locked = std::ranges::find_if(all->buckets(), &catalogpb::Bucket::has_lock);
  if (locked == all->buckets().end()) return OkStatus();
  return {StatusCode::kFailedPrecondition,
          "the bucket " + Quoted(locked->name()) + " has object lock; empty and remove it first"};
}

}  // namespace

void CheckRemovable(member::HostView& host, env::Time deadline,
                    const std::function<void(const Status&)>& done) {
  const placement::StoreRecord* record = host.stores().Find(kStoreName);
  const auto is_member = [&](NodeId id) { return host.group().cluster().Find(id).has_value(); };
  if (record == nullptr || record->kind != kStoreName ||
      std::ranges::none_of(record->holders, is_member)) {
    return done(OkStatus());
  }
  const auto judge = [deadline](member::StoreCopy& files, const auto& back) {
    files.replica().ReadIndex(deadline, [&files, back](const Status&) {
      back(RemovalVerdict{CheckNoBucketIsLocked(files)});
    });
  };
  // Without a leader, the verdict comes only after the deadline.
  const env::Time latest = deadline + env::seconds(2);
  member::StoreHandle(host, record->group)
      .Post<RemovalVerdict>(latest, judge, [done](const Result<RemovalVerdict>& verdict) {
        if (verdict.ok()) return done(verdict->status);
        done({StatusCode::kFailedPrecondition,
              "the store may have locked objects; ask a member whose copy of it is open"});
      });
}

}  // namespace cairn::objects
