// Subscriber: changes a few keys of a bucket, and is the unreliable receiver of their events. It must
// confirm an event for each acknowledged change, and those of a key in order. The bucket also has a
// webhook that nobody answers, which must hold up nothing.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "sim/s3/errand.h"
#include "src/net/http/server.h"
#include "src/store/mvcc/store.h"

namespace cairn::sim::bucket {

class Subscriber final : public Errand {
 public:
  static constexpr char kHost[] = "subscriber";
  // The command that makes both webhooks.
  static std::string WebhooksCommand();
  static bool HasGotAll(const mvcc::Store& files);

  Subscriber(env::sim::Process& process, Setting setting);
  void Next() override;
  // After HasGotAll.
  void Check() const;

 private:
  // A change is the number of a put, or empty for a deletion.
  struct Key {
    std::vector<std::string> acknowledged;
    std::map<std::string, std::string> confirmed;  // by sequencer
  };

  void SetUp();
  void Receive(const http::HttpRequest& request, http::HttpCall call);

  bool set_up_ = false;
  int puts_ = 0;
  std::map<std::string, Key> keys_;
  std::unique_ptr<http::Server> server_;
};

}  // namespace cairn::sim::bucket
