// Queues of messages: the example of a service (docs/internals/adding.md). All queues are in the store
// `queues`, of which each member has a copy.
//
//     cairn queue  --Request-->  service.cc  --the log-->  machine.cc
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/fields.h"
#include "src/services/frontend/call.h"
#include "src/services/frontend/service.h"
#include "src/store/mvcc/store.h"

namespace cairn::queue {

inline constexpr const char* kStoreName = "queues";  // also its kind

// Members check these limits when they apply a command. To change them, add a format version.
inline constexpr int64_t kMostQueues = 100;
inline constexpr uint64_t kMostQueueBytes = 16 << 20;
inline constexpr uint64_t kMostMessages = 100'000;  // of one queue

enum class Verb : uint8_t { kList, kCreate, kRemove, kPush, kPop, kSweep };

// It is also the body of the command in the log.
struct Request {
  Verb verb = Verb::kList;
  std::string name = {};
  std::string message = {};
};
void Fields(auto& io, Is<Request> auto& v) { io(v.verb, v.name, v.message); }

struct Answer {
  Status refusal = {};  // certain, unlike an error of the call
  std::string reply = {};
};
void Fields(auto& io, Is<Answer> auto& v) { io(v.refusal, v.reply); }

inline constexpr frontend::Call<Request, Answer> kCall{
    "/cairnpb.Queues/Call", frontend::Permission::kRoot, frontend::AlwaysChanges};

struct Queue {
  std::string name;
  uint64_t id = 0;  // a later queue of the same name has another
  // Its messages have the numbers from `first` to before `next`.
  uint64_t first = 0, next = 0;
  uint64_t bytes = 0;

  uint64_t messages() const { return next - first; }
};
void Fields(auto& io, Is<Queue> auto& v) { io(v.name, v.id, v.first, v.next, v.bytes); }

// The first byte of a key.
enum class Table : char {
  kQueues = 'q',    // name: Queue
  kMessages = 'm',  // id of the queue, number: the message
  kRemoved = 'r',   // id: a Queue whose messages are still to be deleted
};

// In machine.cc.
void AddStoreKind(member::HostOptions& options);
std::string CommandOf(const Request& request);
// The first kMostQueues of kQueues or kRemoved.
Result<std::vector<Queue>> ReadQueues(mvcc::Store& store, Table table);

// In queue_command.cc.
frontend::Command QueueCommand();
// In service.cc.
frontend::Service AsService();

}  // namespace cairn::queue
