#include "src/library/node/user_state.h"

#include <sstream>
#include <utility>

namespace cairn {
namespace {

// Nodes with different locales must read each other's numbers.
void SaveTo(std::streambuf& buffer, const StreamingStateMachine::Saver& saver) {
  std::ostream to(&buffer);
  to.imbue(std::locale::classic());
  to.exceptions(std::ios::badbit | std::ios::failbit);
  saver(to);
}

void LoadFrom(std::streambuf& buffer, StreamingStateMachine& machine) {
  std::istream from(&buffer);
  from.imbue(std::locale::classic());
  machine.Load(from);
}

}  // namespace

std::string StreamingStateMachine::Snapshot() {
  std::stringbuf buffer;
  SaveTo(buffer, Freeze());
  return std::move(buffer).str();
}

void StreamingStateMachine::Restore(std::string_view snapshot) {
  std::stringbuf buffer{std::string(snapshot)};
  LoadFrom(buffer, *this);
}

namespace node {

Result<std::string> UserState::Apply(LogIndex index, std::string_view entry) {
  if (index <= index_) return std::string();
  index_ = index;
  const Envelope envelope = Envelope::Decode(entry);
  if (envelope.is_new_client()) {
    clients_.Add(index);
    return std::to_string(index.value);
  }
  if (envelope.client != 0) {
    if (auto earlier = clients_.Judge(envelope)) return *std::move(earlier);
  }
  auto answer = CallUser("Apply", [&] { return machine_.Apply(index.value, envelope.command); });
  if (envelope.client != 0 && answer.ok()) clients_.OnApplied(index, envelope, *answer);
  return answer;
}

Status UserState::Freeze(Image* image) {
  image->clients = clients_.Encode();
  if (StreamingStateMachine* streaming = machine_.AsStreamingStateMachine()) {
    return RunUser("Freeze", [&] {
      image->write_state = [saver = streaming->Freeze()](std::streambuf& to) {
        return RunUser("the saver of Freeze", [&] { SaveTo(to, saver); });
      };
    });
  }
  return RunUser("Snapshot", [&] {
    image->write_state = [state = machine_.Snapshot()](std::streambuf& to) mutable {
      const std::string own = std::move(state);  // the worker frees it
      to.sputn(own.data(), std::ssize(own));
      return OkStatus();
    };
  });
}

Status UserState::Restore(const LoadedSnapshot& snapshot) {
  if (snapshot.file.last.index <= index_) return OkStatus();
  if (!clients_.Decode(snapshot.clients)) return Damaged(snapshot.file.name());
  index_ = snapshot.file.last.index;
  SealedReader& state = *snapshot.state;
  if (StreamingStateMachine* streaming = machine_.AsStreamingStateMachine()) {
    const Status loaded = RunUser("Load", [&] { LoadFrom(state, *streaming); });
    return state.status().ok() ? loaded : state.status();
  }
  const Result<std::string> whole = state.Peek(state.left());
  return whole.ok() ? RunUser("Restore", [&] { machine_.Restore(*whole); }) : whole.status();
}

}  // namespace node
}  // namespace cairn
