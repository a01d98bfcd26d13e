// OutgoingCalls: the end of a link at the member that has the clients.
#pragma once

#include <absl/container/btree_map.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/base/bytes.h"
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
    Write(Record::kNote, 0, Head().Varint(group.value).view(), note);
  }

 private:
  class Call;

  void OnRecord(Record record, uint64_t call, WireReader& body) override;
  void OnBroken() override;
  bool HasCalls() const override { return !calls_.empty(); }
  bool HasCallsToLose() const override;
  Status CheckRoom() const;

  env::Executor& executor_;
  const std::vector<std::string>& metadata_;
  const size_t most_bytes_;
  absl::btree_map<uint64_t, Call*> calls_;
  BytesArena requests_;
  std::string opening_;  // a member only to avoid allocations
  uint64_t last_call_ = 0;
  size_t kept_bytes_ = 0;
};

}  // namespace cairn::relay
