// The calls between members for replacing shards (docs/reference/formats/resharding.md). All of them
// may be repeated.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/base/wire.h"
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
  auto fields() { return std::tie(reader, base, main, sub, through, item, near); }

  struct Answer {
    int64_t main = 0, sub = 0;  // for the next call
    std::string versions;       // as in Import; may go beyond `through`
    auto fields() { return std::tie(main, sub, versions); }
  };
};

// To a copy of a shard: its request ids, divided among other shards.
struct AskRequests {
  static constexpr CallKind kKind = 65;
  uint64_t after = 0;
  int64_t revision = 0;  // that the copy must have
  std::vector<Shard> to;
  auto fields() { return std::tie(after, revision, to); }

  struct Answer {
    uint64_t after = 0;
    bool more = false;
    std::vector<std::string> records;  // for each of `to`
    auto fields() { return std::tie(after, more, records); }
  };
};

// To a shard's leader: Gate::Rest.
struct AskRest {
  static constexpr CallKind kKind = 66;
  uint64_t milliseconds = 0;
  auto fields() { return std::tie(milliseconds); }

  struct Answer {
    static auto fields() { return std::tie(); }
  };
};

// To a shard's leader.
struct AskSample {
  static constexpr CallKind kKind = 67;
  static auto fields() { return std::tie(); }

  struct Answer {
    uint64_t bytes = 0, keys = 0, load_permille = 0;
    // These two only if it is hot: the key that divides its writes, or why there is none.
    std::string divide, why;
    auto fields() { return std::tie(bytes, keys, load_permille, divide, why); }
  };
};

// To a copy of a shard. FailedPrecondition: it has fewer than two keys.
struct AskMiddle {
  static constexpr CallKind kKind = 68;
  static auto fields() { return std::tie(); }

  struct Answer {
    std::string key;
    auto fields() { return std::tie(key); }
  };
};

// To the root's leader, which begins the next replacement for it unless one is running.
struct Wish {
  static constexpr CallKind kKind = 69;
  bool merge = false;
  // Shards should begin at these keys, or with `merge` none should.
  std::vector<std::string> keys = {};
  // Without keys: this shard should be split in the middle, or merged with the next one.
  uint64_t shard = 0;
  auto fields() { return std::tie(merge, keys, shard); }

  struct Answer {
    bool done = false;
    uint64_t failures = 0;  // attempts that this leader has given up
    std::string why;        // the last of them
    auto fields() { return std::tie(done, failures, why); }
  };
};

// To a copy of a shard: a reader of AskVersions still lives, but waits for other shards.
struct AskToKeep {
  static constexpr CallKind kKind = 70;
  uint64_t reader = 0;
  auto fields() { return std::tie(reader); }

  using Answer = AskRest::Answer;
};

// To the root's leader: it should give up the replacement that makes this shard, if there is one.
struct AskToStop {
  static constexpr CallKind kKind = 71;
  uint64_t shard = 0;
  std::string why = {};
  auto fields() { return std::tie(shard, why); }

  using Answer = AskRest::Answer;
};

template <class T>
void WriteField(WireWriter& to, const T& field) {
  if constexpr (std::is_integral_v<T>) {
    to.Varint(static_cast<uint64_t>(field));
  } else if constexpr (std::is_same_v<T, std::string>) {
    to.String(field);
  } else if constexpr (std::is_same_v<T, std::vector<Shard>>) {
    Write(to, field);
  } else {
    to.Varint(field.size());
    for (const std::string& each : field) to.String(each);
  }
}

template <class T>
void ReadField(WireReader& from, T& field) {
  if constexpr (std::is_integral_v<T>) {
    field = static_cast<T>(from.Varint());
  } else if constexpr (std::is_same_v<T, std::string>) {
    field = from.String();
  } else if constexpr (std::is_same_v<T, std::vector<Shard>>) {
    field = ReadShards(from);
  } else {
    for (uint64_t n = from.Varint(); n > 0 && from.ok(); --n) field.emplace_back(from.String());
  }
}

template <class Message>
std::string Pack(Message message) {
  std::string bytes;
  WireWriter to(&bytes);
  std::apply([&](const auto&... field) { (WriteField(to, field), ...); }, message.fields());
  return bytes;
}

inline Status Malformed() { return {StatusCode::kInternal, "a member's message is malformed"}; }

// Later fields are ignored.
template <class Message>
Result<Message> Unpack(std::string_view bytes) {
  Message message;
  WireReader from(bytes);
  std::apply([&](auto&... field) { (ReadField(from, field), ...); }, message.fields());
  if (!from.ok()) return Malformed();
  return message;
}

// `done` gets a Result<Ask::Answer>.
template <class Ask, class Done>
void Call(Calls& calls, GroupId group, Place place, Ask ask, env::Time deadline, Done done) {
  using Answer = typename Ask::Answer;
  calls.Call({group, Ask::kKind, place, /*repeatable=*/true}, Pack(std::move(ask)), deadline,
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
