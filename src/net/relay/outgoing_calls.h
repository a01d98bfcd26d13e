// OutgoingCalls: the end of a link at the member that has the clients.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/base/types.h"
#include "src/net/http/server.h"
#include "src/net/relay/link.h"

namespace cairn::relay {

class OutgoingCalls final : public Link {
 public:
  // `metadata`: http::Options::metadata; it must outlive this object. `most_bytes`: of requests that
  // the other member has not taken yet.
  OutgoingCalls(env::Executor& executor, uint64_t id, SendFrame send,
                const std::vector<std::string>& metadata, size_t most_bytes)
      : Link(executor, id, std::move(send)),
        executor_(executor),
        metadata_(metadata),
        most_bytes_(most_bytes) {}
  ~OutgoingCalls() override;

  // As in Relay. The link must not be broken.
  Result<std::unique_ptr<http::LocalCall>> Start(GroupId group, const http::CallInfo& info,
                                                 bool streaming, http::FollowingReceiver* receiver);
  void SendNote(GroupId group, std::string_view note) {
    Write(Record::kNote, 0, VarintOf(group.value), note);
  }
  // Whether nothing has happened since the last call of this, and nothing is to be done.
  bool TakeIdle() {
    return std::exchange(seen_, written()) == sent() && sent() == written() && calls_.empty();
  }

 private:
  class Call;

  void OnRecord(Record record, uint64_t call, WireReader& body) override;
  void OnBroken() override;
  bool HasCallsToLose() const override;
  Status CheckRoom() const;

  env::Executor& executor_;
  const std::vector<std::string>& metadata_;
  const size_t most_bytes_;
  std::map<uint64_t, Call*> calls_;
  uint64_t last_call_ = 0;
  size_t kept_bytes_ = 0;
  uint64_t seen_ = 0;  // written() at the last TakeIdle
};

}  // namespace cairn::relay
