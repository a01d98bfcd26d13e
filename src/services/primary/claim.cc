#include "src/services/primary/claim.h"

#include <utility>

#include "src/services/primary/operations.h"

namespace cairn::primary {

Claim::Claim(Store& store, std::string key, std::string name, env::Duration time, Done done)
    : store_(store), key_(std::move(key)), name_(std::move(name)), done_(std::move(done)) {
  lease_.emplace(store_, time,
                 Lease::Events{.granted = [this] { Put(); },
                               .renewed = nullptr,
                               .ended = nullptr,
                               .refused = [this](const Status& why) { done_(why); }});
}

void Claim::Put() {
  const int64_t lease = lease_->id();
  lease_.reset();
  pb::TxnRequest txn;
  IfAbsent(txn, key_);
  SetPut(txn.add_success(), key_, name_, lease);
  SetRange(txn.add_failure(), key_);
  call_ = store_.Txn(txn, [this, lease](Result<pb::TxnResponse> answer) {
    if (!answer.ok()) return done_(answer.status());
    if (!answer->succeeded() && KeysOf(*answer, 0).empty()) return done_(MalformedResponse());
    // The request may have been carried out twice.
    if (answer->succeeded() || KeysOf(*answer, 0)[0].lease() == lease) return done_(true);
    call_ = Revoke(store_, lease, [this] { done_(false); });
  });
}

}  // namespace cairn::primary
