// The state machine. All members apply each command in the same way, and all state is in the store.
#include <algorithm>
#include <memory>
#include <optional>

#include "examples/queue_service/queue.h"
#include "src/base/ordered_key.h"
#include "src/base/quoted.h"
#include "src/cluster/apply/common_commands.h"
#include "src/cluster/apply/records.h"
#include "src/cluster/member/member_options.h"
#include "src/cluster/member/service_store.h"

namespace cairn::queue {
namespace {

constexpr command::Kind kQueueCommand{126};  // a number that command::Kind leaves free
constexpr uint64_t kSweptAtOnce = 256;       // an entry must not hold up the loop

struct Format {
  static void Encode(const auto& record, std::string* to) { *to = codec::Encode(record); }
  static bool Decode(std::string_view bytes, auto* record) { return codec::Decode(bytes, *record); }
  static Status Damaged() { return {StatusCode::kDataLoss, "a record of a queue is damaged"}; }
};

std::string KeyOf(const std::string& name) { return OrderedKey(Table::kQueues, name); }

std::string MessageKey(const Queue& queue, uint64_t number) {
  return OrderedKey(Table::kMessages, queue.id, number);
}

// After a refusal, nothing has changed.
class Machine final : public apply::KindApplier {
 public:
  explicit Machine(const member::MachineParts& parts)
      : store_(parts.store), alarms_(parts.alarms), common_(parts.alarms, parts.lessor) {}

  Result<std::string> Apply(apply::Context& context, command::Kind kind,
                            std::string_view body) override {
    if (kind != kQueueCommand) return common_.Apply(context, kind, body);
    if (alarms_.IsRaised(alarm::Type::kCorrupt)) return apply::CorruptCluster();
    const std::optional<Request> request = codec::Parse<Request>(body);
    if (!request) return command::Malformed();
    records_.Begin(context.txn());
    Result<std::string> reply = Run(*request, context.entry().index);
    context.store_failure = records_.failure();
    return reply;
  }

 private:
  Result<std::string> Run(const Request& request, LogIndex index) {
    if (request.verb == Verb::kSweep) return Sweep();
    if (request.verb == Verb::kCreate) return Create({request.name, index.value});
    Queue queue;
    if (!records_.Get(KeyOf(request.name), &queue))
      return Status(StatusCode::kNotFound, "there is no queue " + Quoted(request.name));
    if (request.verb == Verb::kPush) return Push(queue, request.message);
    if (request.verb == Verb::kPop) return Pop(queue);
    if (request.verb == Verb::kRemove) return Remove(queue);
    return command::Malformed();
  }

  Result<std::string> Create(const Queue& queue) {
    const std::vector<Queue> all = All(Table::kQueues);
    if (std::ranges::count(all, queue.name, &Queue::name) > 0)
      return Status(StatusCode::kAlreadyExists, "the queue " + Quoted(queue.name) + " exists");
    if (std::ssize(all) == kMostQueues)
      return Status(StatusCode::kResourceExhausted, "there are too many queues; remove one");
    records_.Put(KeyOf(queue.name), queue);
    return std::string();
  }

  Result<std::string> Push(Queue& queue, const std::string& message) {
    queue.bytes += message.size();
    if (queue.bytes > kMostQueueBytes || queue.messages() == kMostMessages)
      return Status(StatusCode::kResourceExhausted, "the queue is full");
    records_.Put(MessageKey(queue, queue.next++), message, /*fresh=*/true);
    records_.Put(KeyOf(queue.name), queue);
    return std::string();
  }

  Result<std::string> Pop(Queue& queue) {
    if (queue.messages() == 0) return Status(StatusCode::kOutOfRange, "the queue is empty");
    const std::string key = MessageKey(queue, queue.first++);
    std::string message;
    if (!records_.Get(key, &message)) records_.Note(Format::Damaged());
    records_.Delete(key);
    queue.bytes -= message.size();
    records_.Put(KeyOf(queue.name), queue);
    return message;
  }

  // A background job deletes the messages, with Sweep.
  std::string Remove(const Queue& queue) {
    records_.Delete(KeyOf(queue.name));
    records_.Put(OrderedKey(Table::kRemoved, queue.id), queue);
    return {};
  }

  // It finds its place in the records, so it is safe whenever it arrives.
  std::string Sweep() {
    std::vector<Queue> removed = All(Table::kRemoved);
    if (removed.empty()) return {};
    Queue& queue = removed.front();
    const uint64_t end = std::min(queue.first + kSweptAtOnce, queue.next);
    while (queue.first < end) records_.Delete(MessageKey(queue, queue.first++));
    const std::string key = OrderedKey(Table::kRemoved, queue.id);
    if (queue.messages() > 0) {
      records_.Put(key, queue);
    } else {
      records_.Delete(key);
    }
    return {};
  }

  // As they were before this entry.
  std::vector<Queue> All(Table table) {
    const Result<std::vector<Queue>> all = ReadQueues(store_, table);
    records_.Note(all.status());
    return all.ok() ? *all : std::vector<Queue>();
  }

  mvcc::Store& store_;
  const alarm::Alarms& alarms_;
  apply::CommonApplier common_;
  apply::Records<Format> records_;
};

}  // namespace

void AddStoreKind(member::HostOptions& options) {
  member::StoreKind& kind = options.kinds[kStoreName];
  kind.make = [](const member::MachineParts& parts) {
    return std::unique_ptr<apply::KindApplier>(std::make_unique<Machine>(parts));
  };
  kind.adjust = member::KeepShortHistory;
  kind.single = true;
}

std::string CommandOf(const Request& request) {
  return codec::Encode(codec::Fixed(kQueueCommand), request);
}

Result<std::vector<Queue>> ReadQueues(mvcc::Store& store, Table table) {
  const std::string from = OrderedKey(table), to(1, static_cast<char>(from[0] + 1));
  std::vector<Queue> queues;
  bool whole = true;
  const auto read =
      store.Range({.keys = {from, to}, .limit = kMostQueues}, [&](const mvcc::KeyValue& record) {
        whole = whole && Format::Decode(record.value, &queues.emplace_back());
      });
  if (!read.ok()) return read.status();
  if (!whole) return Format::Damaged();
  return queues;
}

}  // namespace cairn::queue
