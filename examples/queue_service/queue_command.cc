// `cairn queue`. Its help and completion follow from QueueCommand.
#include "examples/queue_service/queue.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/client/output.h"

namespace cairn::queue {
namespace {

constexpr int kOutcomeUnknown = 3;

// Turns the answer to kCall into its reply, or its refusal.
Result<std::string> Unpack(const Result<Answer>& answer) {
  if (!answer.ok()) return answer.status();
  if (!answer->refusal.ok()) return answer->refusal;
  return answer->reply;
}

// A read may run twice, so it tries all members.
Result<std::vector<Queue>> AskForQueues(frontend::RootClient& cluster) {
  const Result<std::string> reply = Unpack(cluster.Ask(kCall));
  if (!reply.ok()) return reply.status();
  std::vector<Queue> queues;
  if (codec::Decode(*reply, queues)) return queues;
  return Status(StatusCode::kInternal, "the list of queues is malformed");
}

Result<int> Show(const frontend::Invocation& call) {
  const auto cluster = call.connect();
  const auto queues = cluster.ok() ? AskForQueues(**cluster) : cluster.status();
  if (!queues.ok()) return client::Finish(queues.status());
  client::Listing list({"NAME", "MESSAGES", "SIZE"});
  for (const Queue& queue : *queues) {
    if (call.Is("ls") || queue.name == call.operands[0])
      list.Add({queue.name, client::CountCell(queue.messages()), client::SizeCell(queue.bytes)});
  }
  if (call.Is("status") && list.objects().empty())
    return client::Failed({StatusCode::kNotFound, "there is no queue " + Quoted(call.operands[0])});
  return client::Finish(call.On("json") ? client::JsonList("queues", list.objects())
                                        : list.Table());
}

// A change is sent once, to a member that has just answered a read. So it is never made twice.
template <Verb kVerb>
Result<int> Change(const frontend::Invocation& call) {
  const Request request{kVerb, call.operands[0], kVerb == Verb::kPush ? call.operands[1] : ""};
  if (kVerb == Verb::kRemove) {
    const std::string question = "Delete the queue " + Quoted(request.name) + " and its messages?";
    if (Status s = client::ConfirmAlways(call, question); !s.ok()) return client::Failed(s);
  }
  const auto cluster = call.connect();
  const Status reached = cluster.ok() ? AskForQueues(**cluster).status() : cluster.status();
  if (!reached.ok()) return client::Finish(reached);
  const Result<Answer> answer = (*cluster)->Tell(kCall, request);
  const Result<std::string> reply = Unpack(answer);
  if (!answer.ok()) {
    return frontend::Complain(reply.status().message() + "; the change may still be made",
                              kOutcomeUnknown);
  }
  if (!reply.ok() || kVerb != Verb::kPop) return client::Finish(reply);
  // The message has left the queue, even if it cannot be printed.
  return *client::Finish(*reply + "\n") == 0 ? 0 : kOutcomeUnknown;
}

}  // namespace

frontend::Command QueueCommand() {
  return {
      "queue",
      frontend::Task::kData,
      "queues of messages",
      R"(Messages leave a queue in the order in which they came, each at most once. With users on,
this needs the role root of the default store.)",
      {{"create", "NAME", "make a queue", Change<Verb::kCreate>},
       {"ls", "", "list all queues", Show},
       {"status", "NAME", "show one", Show},
       {"push", "NAME MESSAGE", "add a message", Change<Verb::kPush>},
       {"pop", "NAME", "take the oldest message, and print it", Change<Verb::kPop>},
       {"rm", "NAME", "delete it with its messages", Change<Verb::kRemove>}},
      {{"ls status", {client::kJsonFlag}}, {"rm", {client::kYesFlag}}, client::ConnectionFlags()},
      "cairn queue create mail\ncairn queue push mail hello\ncairn queue pop mail",
      R"(0 if it is done. 1 if nothing was changed, as for an empty queue. 2 if the command line is
wrong. 3 if the change may have been made; the message of such a `pop` may be lost.)"};
}

}  // namespace cairn::queue
