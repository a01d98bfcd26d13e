// The C interface to the ready node.
#include <algorithm>
#include <cstring>
#include <istream>
#include <ostream>
#include <stdexcept>
#include <utility>

#include "cairn/node.h"
#include "src/library/c_common.h"

struct cairn_stream {
  std::streambuf* buffer;
};

namespace cairn::library {
namespace {

static_assert(Outcome{CAIRN_OK} == Outcome::kOk && Outcome{CAIRN_UNKNOWN} == Outcome::kUnknown &&
              Outcome{CAIRN_FAILED} == Outcome::kFailed);

// The node expects a failure of the user's code as an exception. It passes no frame of C.
void ThrowUnlessZero(int code) {
  if (code != 0) throw std::runtime_error("it returned " + std::to_string(code));
}

cairn_outcome Deliver(Reply reply, cairn_buffer* out) {
  const auto outcome = static_cast<cairn_outcome>(reply.outcome);
  return Report(outcome, std::move(reply.ok() ? reply.value : reply.error), out);
}

Node::Reader ReaderOf(cairn_reader reader, void* context) {
  return [reader, context] {
    cairn_buffer answer;
    ThrowUnlessZero(reader(context, &answer));
    return std::move(answer.bytes);
  };
}

Node::Done DoneOf(cairn_done done, void* context) {
  if (done == nullptr) return nullptr;
  return [done, context](Reply reply) {
    cairn_buffer out;
    const cairn_outcome outcome = Deliver(std::move(reply), &out);
    done(context, outcome, &out);
  };
}

void Show(const NodeInfo& info, cairn_observer observer, void* context) {
  std::vector<cairn_member> members;
  members.reserve(info.members.size());
  for (const MemberInfo& m : info.members) members.push_back({m.id, m.address.c_str(), m.voter});
  std::vector<cairn_follower> followers;
  followers.reserve(info.followers.size());
  for (const FollowerInfo& f : info.followers) {
    followers.push_back({f.id, f.match_index, f.lag, f.connected, f.needs_snapshot});
  }
  const cairn_node_info shown{.leader = info.leader,
                              .term = info.term,
                              .commit_index = info.commit_index,
                              .applied_index = info.applied_index,
                              .snapshot_index = info.snapshot_index,
                              .first_index = info.first_index,
                              .members = members.data(),
                              .member_count = members.size(),
                              .voting = info.voting,
                              .health = static_cast<cairn_outcome>(info.health.outcome),
                              .error = info.health.error.c_str(),
                              .followers = followers.data(),
                              .follower_count = followers.size()};
  observer(context, &shown);
}

NodeOptions OptionsOf(const cairn_node_options& from) {
  using std::chrono::milliseconds;
  NodeOptions to{.id = from.id,
                 .directory = TextOf(from.directory),
                 .listen = TextOf(from.listen),
                 .group = TextOf(from.group)};
  for (size_t i = 0; i < from.member_count; ++i) {
    to.members[from.members[i].id] = TextOf(from.members[i].address);
  }
  if (from.election_timeout_ms != 0) to.election_timeout = milliseconds(from.election_timeout_ms);
  if (from.request_timeout_ms != 0) to.request_timeout = milliseconds(from.request_timeout_ms);
  if (from.snapshot_after_bytes != 0) to.snapshot_after_bytes = from.snapshot_after_bytes;
  if (from.on_change != nullptr) {
    to.on_change = [observer = from.on_change, context = from.context](const NodeInfo& info) {
      Show(info, observer, context);
    };
  }
  if (from.tls != nullptr) to.tls = from.tls->tls;
  return to;
}

CallOptions OptionsOf(const cairn_call_options& from) {
  const auto timeout = static_cast<int64_t>(std::min<uint64_t>(from.timeout_ms, INT64_MAX));
  return {std::chrono::milliseconds(timeout), from.client, from.number};
}

// Only the functions of the options and their context stay valid.
template <class Base>
class CallbackMachine : public Base {
 public:
  explicit CallbackMachine(const cairn_node_options& options) : options_(options) {}

  std::string Apply(uint64_t index, std::string_view command) final {
    cairn_buffer answer;
    ThrowUnlessZero(
        options_.apply(options_.context, index, command.data(), command.size(), &answer));
    return std::move(answer.bytes);
  }

 protected:
  const cairn_node_options options_;
};

struct WithBuffers final : CallbackMachine<StateMachine> {
  using CallbackMachine::CallbackMachine;

  std::string Snapshot() override { return ReaderOf(options_.snapshot, options_.context)(); }
  void Restore(std::string_view snapshot) override {
    ThrowUnlessZero(options_.restore(options_.context, snapshot.data(), snapshot.size()));
  }
};

struct WithStreams final : CallbackMachine<StreamingStateMachine> {
  using CallbackMachine::CallbackMachine;

  Saver Freeze() override {
    void* view = nullptr;
    ThrowUnlessZero(options_.freeze(options_.context, &view));
    const auto release = [this](void* it) { options_.release(options_.context, it); };
    return [this, frozen = std::shared_ptr<void>(view, release)](std::ostream& to) {
      cairn_stream stream{to.rdbuf()};
      ThrowUnlessZero(options_.save(options_.context, frozen.get(), &stream));
    };
  }
  void Load(std::istream& from) override {
    cairn_stream stream{from.rdbuf()};
    ThrowUnlessZero(options_.load(options_.context, &stream));
  }
};

// Null: the options have neither set of functions whole, or parts of both.
std::unique_ptr<StateMachine> MachineOf(const cairn_node_options& o) {
  const int for_buffers = (o.snapshot != nullptr) + (o.restore != nullptr);
  const int for_streams =
      (o.freeze != nullptr) + (o.save != nullptr) + (o.release != nullptr) + (o.load != nullptr);
  if (o.apply == nullptr) return nullptr;
  if (for_buffers == 2 && for_streams == 0) return std::make_unique<WithBuffers>(o);
  if (for_buffers == 0 && for_streams == 4) return std::make_unique<WithStreams>(o);
  return nullptr;
}

}  // namespace
}  // namespace cairn::library

namespace library = cairn::library;

struct cairn_node {
  std::unique_ptr<cairn::StateMachine> machine;
  cairn::Node node;
};

int cairn_stream_write(cairn_stream* to, const void* data, size_t size) noexcept {
  const auto count = static_cast<std::streamsize>(size);
  return to->buffer->sputn(static_cast<const char*>(data), count) == count ? 0 : 1;
}

size_t cairn_stream_read(cairn_stream* from, void* data, size_t size) noexcept {
  return from->buffer->sgetn(static_cast<char*>(data), static_cast<std::streamsize>(size));
}

cairn_outcome cairn_node_start(const cairn_node_options* options, cairn_node** node,
                               cairn_buffer* out) noexcept {
  *node = nullptr;
  // A program of version 1.0 has only the first fields.
  const size_t size = options->struct_size;
  const size_t known = std::clamp(size, offsetof(cairn_node_options, freeze), sizeof *options);
  if (library::CheckStruct(options, size, known, out) != CAIRN_OK) return CAIRN_INVALID;
  cairn_node_options whole{};
  std::memcpy(&whole, options, known);
  std::unique_ptr<cairn::StateMachine> machine = library::MachineOf(whole);
  if (machine == nullptr) {
    return library::Report(
        CAIRN_INVALID,
        "set apply, and either snapshot and restore, or freeze, save, release and load", out);
  }
  const cairn::NodeOptions converted = library::OptionsOf(whole);
  if (converted.members.size() != whole.member_count) {
    return library::Report(CAIRN_INVALID, "two members have the same id", out);
  }
  // Callbacks may run before Start returns, and may want the handle.
  *node = std::make_unique<cairn_node>().release();
  (*node)->machine = std::move(machine);
  cairn::Reply reply = (*node)->node.Start(converted, *(*node)->machine);
  if (!reply.ok()) cairn_node_free(std::exchange(*node, nullptr));
  return library::Deliver(std::move(reply), out);
}

void cairn_node_stop(cairn_node* node) noexcept { node->node.Stop(); }

void cairn_node_free(cairn_node* node) noexcept { delete node; }

cairn_outcome cairn_node_propose(cairn_node* node, const void* command, size_t size,
                                 cairn_buffer* out) noexcept {
  return library::Deliver(node->node.Propose(library::ViewOf(command, size)), out);
}

cairn_outcome cairn_node_read(cairn_node* node, cairn_reader reader, void* context,
                              cairn_buffer* out) noexcept {
  return library::Deliver(node->node.Read(library::ReaderOf(reader, context)), out);
}

cairn_outcome cairn_node_read_stale(cairn_node* node, cairn_reader reader, void* context,
                                    cairn_buffer* out) noexcept {
  return library::Deliver(node->node.ReadStale(library::ReaderOf(reader, context)), out);
}

cairn_outcome cairn_node_propose_async(cairn_node* node, const void* command, size_t size,
                                       cairn_done done, void* context, cairn_buffer* out) noexcept {
  return library::Deliver(
      node->node.Propose(library::ViewOf(command, size), library::DoneOf(done, context)), out);
}

cairn_outcome cairn_node_read_async(cairn_node* node, cairn_reader reader, cairn_done done,
                                    void* context, cairn_buffer* out) noexcept {
  return library::Deliver(
      node->node.Read(library::ReaderOf(reader, context), library::DoneOf(done, context)), out);
}

cairn_outcome cairn_node_propose_with(cairn_node* node, const cairn_call_options* options,
                                      const void* command, size_t size, cairn_done done,
                                      void* context, cairn_buffer* out) noexcept {
  if (library::CheckStruct(options, options->struct_size, sizeof *options, out) != CAIRN_OK) {
    return CAIRN_INVALID;
  }
  const cairn::CallOptions call = library::OptionsOf(*options);
  const std::string_view bytes = library::ViewOf(command, size);
  if (done == nullptr) return library::Deliver(node->node.Propose(call, bytes), out);
  return library::Deliver(node->node.Propose(call, bytes, library::DoneOf(done, context)), out);
}

cairn_outcome cairn_node_read_with(cairn_node* node, const cairn_call_options* options,
                                   cairn_reader reader, cairn_done done, void* context,
                                   cairn_buffer* out) noexcept {
  if (library::CheckStruct(options, options->struct_size, sizeof *options, out) != CAIRN_OK) {
    return CAIRN_INVALID;
  }
  const cairn::CallOptions call = library::OptionsOf(*options);
  const cairn::Node::Reader read = library::ReaderOf(reader, context);
  if (done == nullptr) return library::Deliver(node->node.Read(call, read), out);
  return library::Deliver(node->node.Read(call, read, library::DoneOf(done, context)), out);
}

cairn_outcome cairn_node_new_client(cairn_node* node, uint64_t* client,
                                    cairn_buffer* out) noexcept {
  return library::Deliver(node->node.NewClient(client), out);
}

cairn_outcome cairn_node_take_snapshot(cairn_node* node, cairn_buffer* out) noexcept {
  return library::Deliver(node->node.TakeSnapshot(), out);
}

cairn_outcome cairn_node_add_learner(cairn_node* node, uint64_t id, const char* address,
                                     cairn_buffer* out) noexcept {
  return library::Deliver(node->node.AddLearner(id, library::TextOf(address)), out);
}

cairn_outcome cairn_node_promote(cairn_node* node, uint64_t id, cairn_buffer* out) noexcept {
  return library::Deliver(node->node.Promote(id), out);
}

cairn_outcome cairn_node_remove(cairn_node* node, uint64_t id, cairn_buffer* out) noexcept {
  return library::Deliver(node->node.Remove(id), out);
}

cairn_outcome cairn_node_change_address(cairn_node* node, uint64_t id, const char* address,
                                        cairn_buffer* out) noexcept {
  return library::Deliver(node->node.ChangeAddress(id, library::TextOf(address)), out);
}

cairn_outcome cairn_node_transfer_leadership(cairn_node* node, uint64_t id,
                                             cairn_buffer* out) noexcept {
  return library::Deliver(node->node.TransferLeadership(id), out);
}

void cairn_node_inspect(cairn_node* node, cairn_observer observer, void* context) noexcept {
  library::Show(node->node.Info(), observer, context);
}

void cairn_set_logger(int32_t least, cairn_logger logger, void* context) noexcept {
  if (logger == nullptr) return cairn::SetLogger(cairn::LogLevel{least}, nullptr);
  cairn::SetLogger(cairn::LogLevel{least}, [=](cairn::LogLevel level, std::string_view line) {
    logger(context, static_cast<int32_t>(level), std::string(line).c_str());
  });
}
