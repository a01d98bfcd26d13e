// The calls between members for replacing shards (docs/reference/formats/wire.md#resharding). All
// of them may be repeated.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/fields.h"
#include "src/base/status.h"
#include "src/base/types.h"
#include "src/services/sharding/order/calls.h"
#include "src/services/sharding/state/shards.h"

namespace cairn::sharding::reshard {

// To a copy of a shard. Reason::kCompacted: the reader cannot go on from there. Other errors may pass.
struct AskVersions {
  static constexpr CallKind kKind = 64;
  uint64_t reader = 0;        // random; the copy keeps the history for it for a while
  int64_t base = 0;           // as in Import
  int64_t main = 0, sub = 0;  // the first change that the reader lacks
  // The copy first closes up to this revision. `item` is the shard's in a Now that is not below it.
  int64_t through = 0, item = 0;
  bool near = false;  // little is missing
  // The reader has all versions before `main`, even if that is compacted. So it also needs compacted
  // tombstones. The copy takes them from its journal, or answers with ChangesAreGone.
  bool changes = false;

  struct Answer {
    int64_t main = 0, sub = 0;  // for the next call
    std::string versions;       // as in Import; may go beyond `through`
  };
};
void Fields(auto& io, Is<AskVersions> auto& v) {
  io(v.reader, v.base, v.main, v.sub, v.through, v.item, v.near);
  io.Tail(v.changes, v.changes);
}
void Fields(auto& io, Is<AskVersions::Answer> auto& v) { io(v.main, v.sub, v.versions); }

// To a copy of a shard: its request ids, divided among other shards.
struct AskRequests {
  static constexpr CallKind kKind = 65;
  uint64_t after = 0;
  int64_t revision = 0;  // that the copy must have
  std::vector<Shard> to;
  int64_t through = 0, item = 0;  // as in AskVersions

  struct Answer {
    uint64_t after = 0;
    bool more = false;
    std::vector<std::string> records;  // for each of `to`
  };
};
void Fields(auto& io, Is<AskRequests> auto& v) {
  io(v.after, v.revision, v.to);
  io.Tail(v.through != 0, v.through, v.item);
}
void Fields(auto& io, Is<AskRequests::Answer> auto& v) { io(v.after, v.more, v.records); }

// To a shard's leader.
struct AskSample {
  static constexpr CallKind kKind = 67;

  struct Answer {
    uint64_t bytes = 0, keys = 0, load_permille = 0;
    // These two only if it is hot: the key that divides its requests, or why there is none.
    std::string divide, why;
  };
};
void Fields(auto&, Is<AskSample> auto&) {}
void Fields(auto& io, Is<AskSample::Answer> auto& v) {
  io(v.bytes, v.keys, v.load_permille, v.divide, v.why);
}

// To a copy of a shard. FailedPrecondition: it has fewer than two keys.
struct AskMiddle {
  static constexpr CallKind kKind = 68;

  struct Answer {
    std::string key;
  };
};
void Fields(auto&, Is<AskMiddle> auto&) {}
void Fields(auto& io, Is<AskMiddle::Answer> auto& v) { io(v.key); }

// To the root's leader, which begins the next replacement for it unless one is running.
struct ReshardRequest {
  static constexpr CallKind kKind = 69;
  bool merge = false;
  // Shards should begin at these keys, or with `merge` none should.
  std::vector<std::string> keys = {};
  // Without keys: this shard should be split in the middle, or merged with the next one.
  uint64_t shard = 0;

  struct Answer {
    bool done = false;
    uint64_t failures = 0;  // attempts that this leader has given up
    std::string why;        // the last of them
  };
};
void Fields(auto& io, Is<ReshardRequest> auto& v) { io(v.merge, v.keys, v.shard); }
void Fields(auto& io, Is<ReshardRequest::Answer> auto& v) { io(v.done, v.failures, v.why); }

// To a copy of a shard: a reader of AskVersions still lives, but waits for other shards.
struct AskToKeep {
  static constexpr CallKind kKind = 70;
  uint64_t reader = 0;

  struct Answer {};
};
void Fields(auto& io, Is<AskToKeep> auto& v) { io(v.reader); }
void Fields(auto&, Is<AskToKeep::Answer> auto&) {}

// To the root's leader: it should give up the replacement that makes this shard, if there is one.
struct AskToStop {
  static constexpr CallKind kKind = 71;
  uint64_t shard = 0;
  std::string why = {};

  using Answer = AskToKeep::Answer;
};
void Fields(auto& io, Is<AskToStop> auto& v) { io(v.shard, v.why); }

// To a shard's leader, which does not see the reads at other copies.
struct TellSample {
  static constexpr CallKind kKind = 72;
  AskSample::Answer sample;

  using Answer = AskToKeep::Answer;
};
void Fields(auto& io, Is<TellSample> auto& v) { io(v.sample); }

// To a shard's leader: ShardGate::Limit.
struct AskToSlow {
  static constexpr CallKind kKind = 73;
  uint64_t bytes_per_second = 0;

  using Answer = AskToKeep::Answer;
};
void Fields(auto& io, Is<AskToSlow> auto& v) { io(v.bytes_per_second); }

std::string Pack(const auto& message) { return codec::Encode(message); }

inline Status Malformed() { return {StatusCode::kInternal, "a member's message is malformed"}; }

inline Status ChangesAreGone() {
  return {StatusCode::kOutOfRange, "the shard has not noted all changes since that revision"};
}

// Later fields are ignored.
template <class Message>
Result<Message> Unpack(std::string_view bytes) {
  Message message;
  WireReader from(bytes);
  if (!codec::Read(from, message)) return Malformed();
  return message;
}

// `done` gets a Result<Ask::Answer>.
template <class Ask, class Done>
void Call(Calls& calls, GroupId group, Place place, const Ask& ask, env::Time deadline, Done done) {
  using Answer = typename Ask::Answer;
  calls.Call({group, Ask::kKind, place, /*repeatable=*/true}, Pack(ask), deadline,
             [then = std::move(done)](const Result<std::string_view>& bytes) mutable {
               then(bytes.ok() ? Unpack<Answer>(*bytes) : Result<Answer>(bytes.status()));
             });
}

// `owner` must live until the group closes.
template <class Ask, class Owner>
void Handle(Calls& calls, GroupId group, Owner* owner,
            void (Owner::*handler)(const Ask&, env::Time deadline, Reply reply)) {
  calls.Handle(group, Ask::kKind, [owner, handler](const Request& request, Reply reply) {
    const Result<Ask> ask = Unpack<Ask>(request.body);
    if (!ask.ok()) return reply.Fail(ask.status());
    (owner->*handler)(*ask, request.deadline, std::move(reply));
  });
}

}  // namespace cairn::sharding::reshard
