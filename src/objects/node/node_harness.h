// For tests: one or three simulated members, each with a Node as it ships and the disk /disk.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "src/cluster/member/trio_harness.h"
#include "src/env/sim/loops.h"
#include "src/objects/node/node.h"
#include "src/objects/node/store_kind.h"

namespace cairn::objects {

// A base class for tests. It starts no member by itself. The member i is on the host "m<i>".
class NodesBase : public member::TrioBase {
 protected:
  explicit NodesBase(uint64_t seed, size_t members = kMembers) : TrioBase(seed) {
    first_.resize(members);
  }
  // A test whose hooks use its own fields calls End() in its own destructor.
  ~NodesBase() { End(); }

  void StartNode(size_t i, version::Version speaks = version::kSeventh) {
    Start(i, [this, i, speaks](member::MemberOptions& options, env::sim::Process& process) {
      options.name = "m" + std::to_string(i);
      options.speaks.highest = speaks;
      AddStoreKind(options);
      adjust_member_(options);
      if (makes_nodes_) process.Post([this, i, &process] { MakeNode(i, process); });
      process.OnDeath([this, i] {
        if (nodes_[i] != nullptr) nodes_[i]->Stop();
        built_[i].reset();
        nodes_[i].reset();
        members_[i] = nullptr;
        processes_[i].reset();
      });
    });
  }
  // Returns once all of them take clients.
  [[nodiscard]] bool StartNodes() {
    for (size_t i = 0; i < first_.size(); ++i) StartNode(i);
    return Until([this] {
      for (size_t i = 0; i < first_.size(); ++i) {
        if (StoreOf(i) == nullptr) return false;
      }
      return true;
    });
  }
  member::GroupMember* StoreOf(size_t i) {
    member::StoreCopy* const copy = nodes_[i] ? nodes_[i]->store() : nullptr;
    return copy != nullptr ? &member::GroupMember::Of(*copy) : nullptr;
  }

  // Runs `call(writer, done)` on the data loop of a member, and waits for what it gives to `done`.
  template <class T, class Call>
  Result<T> Await(size_t i, Call call) {
    const auto result = std::make_shared<std::optional<Result<T>>>();
    const Writer writer = nodes_[i]->writer();
    writer.env.executor.Post([writer, result, call = std::move(call)]() mutable {
      call(writer, Done<T>([result](Result<T> given) { *result = std::move(given); }));
    });
    if (!Until([&] { return result->has_value(); }))
      return Status(StatusCode::kUnknown, "no answer");
    return std::move(**result);
  }
  // As the operator, for example to add an access key.
  Result<catalogpb::WriteReply> Write(size_t i, catalogpb::Write write) {
    write.mutable_caller()->set_is_operator(true);
    return Await<catalogpb::WriteReply>(i, [write](const Writer& writer, auto done) {
      writer.client.Write(write, std::move(done));
    });
  }

  // These three run at each start of a member.
  std::function<void(member::MemberOptions&)> adjust_member_ = [](member::MemberOptions&) {};
  std::function<void(size_t i, NodeOptions&)> adjust_node_ = [](size_t, NodeOptions&) {};
  // Builds on the data loop, for example a gateway. The result lives until the member dies.
  std::function<std::shared_ptr<void>(size_t i, const Writer&)> build_;

  bool makes_nodes_ = true;  // false: members that start now only keep the store
  std::array<std::unique_ptr<Node>, kMembers> nodes_;  // null while the member is down

 private:
  void MakeNode(size_t i, env::sim::Process& process) {
    CHECK(processes_[i] != nullptr, "the member has not opened");
    const std::string name = "m" + std::to_string(i);
    NodeOptions options{.self = first_[i].id,
                        .name = name,
                        .writes = true,
                        .disks = {"/disk"},
                        .listen = {env::Address{name + ":2390"}}};
    adjust_node_(i, options);
    const bool writes = options.writes;
    env::sim::SimLoops loops(process);
    nodes_[i] = *Node::Make(loops, *processes_[i], std::move(options));
    if (build_ && writes) built_[i] = build_(i, nodes_[i]->writer());
    nodes_[i]->Start();
  }

  std::array<std::shared_ptr<void>, kMembers> built_;
};

}  // namespace cairn::objects
