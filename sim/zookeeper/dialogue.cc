#include "sim/zookeeper/dialogue.h"

namespace cairn::sim::zk {
namespace {

void AddReplies(std::span<const Frame> frames, Dialogue& to, Violations& violations) {
  auto next = to.exchanges.begin();
  for (const Frame& frame : frames) {
    JuteReader reader(frame.bytes);
    const zookeeper::ReplyHeader header = ReadReplyHeader(reader);
    const bool lost =
        header.error == Error::kSessionExpired || header.error == Error::kSessionMoved;
    if (!lost) to.signs_of_life.push_back(frame.at);
    if (header.xid == zookeeper::kPingXid) continue;
    if (header.xid == zookeeper::kEventXid) {
      const EventType type{reader.Int()};
      reader.Int();
      to.events.push_back({type, std::string(reader.String())});
      continue;
    }
    if (next == to.exchanges.end() || next->request.xid != header.xid) {
      return violations.Report("order",
                               fmt::format("{}: reply {} is out of turn", to.name, header.xid));
    }
    if (!lost) next->answer = {header.error, std::string(reader.rest())};
    next->answered = frame.at;
    next->zxid = header.zxid;
    next->events_before = to.events.size();
    ++next;
  }
}

}  // namespace

bool Exchange::is_write() const {
  const Op op = request.op;
  return op == Op::kCreate || op == Op::kCreateContainer || op == Op::kDelete ||
         op == Op::kSetData || op == Op::kSetAcl || op == Op::kMulti || op == Op::kCloseSession;
}

std::vector<Dialogue> Decode(const std::deque<Transcript>& transcripts, Violations& violations) {
  std::vector<Dialogue> dialogues;
  for (const Transcript& transcript : transcripts) {
    if (transcript.sent.empty()) continue;
    Dialogue& dialogue = dialogues.emplace_back();
    JuteReader hello(transcript.received.at(0).bytes), welcome(transcript.sent[0].bytes);
    dialogue.name = transcript.name;
    dialogue.hello = ReadConnectRequest(hello);
    dialogue.welcome = ReadConnectResponse(welcome);
    dialogue.welcomed = transcript.sent[0].at;
    dialogue.signs_of_life = {dialogue.welcomed};
    for (const Frame& frame : std::span(transcript.received).subspan(1)) {
      const zookeeper::Request request = zookeeper::ReadRequest(frame.bytes);
      if (request.op != Op::kPing) dialogue.exchanges.push_back({request, frame.at});
    }
    AddReplies(std::span(transcript.sent).subspan(1), dialogue, violations);
  }
  return dialogues;
}

}  // namespace cairn::sim::zk
