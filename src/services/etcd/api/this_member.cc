#include "src/services/etcd/api/this_member.h"

#include <optional>

namespace cairn::etcd {

const ThisMember::AsFound& ThisMember::Found() const {
  if (found_.version != cluster_.version()) {
    const std::optional<membership::Member> member = cluster_.Find(id_);
    found_ = {cluster_.version(), member && member->is_learner,
              !member || member->is_learner || member->joining};
  }
  return found_;
}

}  // namespace cairn::etcd
