// PacedRead: passes the keys of a range on to a client, as fast as that takes them. It reads at one
// revision. So after a failure it can read again, and skip what it has sent.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>

#include "src/env/timer.h"
#include "src/services/sharding/gateway/range_read.h"

namespace cairn::sharding {

class PacedRead final : public Work {
 public:
  class Client {
   public:
    // Gets fields of a RangeResponse. An error ends the read.
    virtual Status SendKeys(std::string_view fields) = 0;
    virtual http::CallOutput Output() const = 0;
    // Either of these is the last call.
    virtual void OnSent(const Result<RangeRead::Totals>& totals) = 0;
    virtual void OnStalled(const Status& why) = 0;

   protected:
    ~Client() = default;
  };

  // `request` names its revision, and `client` owns its keys and this object.
  PacedRead(Context& context, const etcd::RangeRequest& request, etcd::CallerPtr caller,
            std::weak_ptr<Client> client)
      : Work(context), request_(request), caller_(std::move(caller)), client_(std::move(client)) {}

  // `deadline` is for the first keys.
  void Start(const Now& now, env::Time deadline);
  void OnDrained();
  uint64_t sent() const { return sent_; }  // bytes of keys, with those of a running SendKeys

 private:
  void OnNow(const Result<Now>& now);
  Result<bool> Send(std::string_view fields);
  bool HasRoom();
  void AwaitReader(size_t unsent);
  void OnRead(const Result<RangeRead::Totals>& totals);

  const etcd::RangeRequest request_;
  const etcd::CallerPtr caller_;
  const std::weak_ptr<Client> client_;
  env::Time deadline_;  // for tries without progress
  uint64_t sent_ = 0, skip_ = 0;
  uint32_t tries_ = 0;
  env::Timer timer_{context().executor};
  std::shared_ptr<RangeRead> read_;
};

// For a sink whose client has gone.
Status CallHasEnded();

}  // namespace cairn::sharding
