// TestTree: ZooKeeper's state machine on a simulated store, with one session and without Raft.
#pragma once

#include "fuzz/machine.h"
#include "src/cluster/apply/applier.h"
#include "src/services/zookeeper/api/reads.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::zookeeper::jute_target {

class TestTree final : private MachineObserver, private Watcher {
 public:
  TestTree() {
    CHECK(lessor_.Load().ok());
    machine_->SetObserver(this);
    CHECK(Apply(Encode(StartCommand{"secret"})).ok());
    CHECK(Apply(Encode(ServerCommand{NodeId(1), 1, 0, "a:1:2:participant"})).ok());
    CHECK(Apply(Encode(CommandKind::kOpen, SessionCommand{session(), kOwner, 4000})).ok());
  }

  const Machine& machine() const { return *machine_; }

  void Write(std::string_view frame, const Caller& caller) {
    std::string frames, command;
    JuteWriter(&frames).String(frame);
    Encode(RequestsCommand{session(), kOwner, 1, true, true, false, caller, frames}, &command);
    const Result<std::string> reply = Apply(command);
    if (reply.status().code() == StatusCode::kFailedPrecondition) return;  // the session is closed
    JuteReader replies(reply.value());
    CHECK_EQ(JuteReader(replies.String()).Int(), ReadRequest(frame).xid);
    CHECK(replies.ok() && replies.rest().empty());
  }

  ReadAnswer Read(const Request& request, const Caller& caller) {
    const ReadContext context{*machine_, reader_, children_, watches_, caller, session()};
    ReadAnswer answer;
    const ReadProgress progress = BeginRead(context, request, {.may_wait = true}, answer);
    while (progress.rest != nullptr && progress.rest->Step(answer)) {
    }
    CHECK(answer.failure.ok(), answer.failure.message());
    return answer;
  }

 private:
  static constexpr uint64_t kOwner = 1;

  Result<std::string> Apply(std::string_view command) {
    auto reply = applier_.Apply({Term(1), store_->applied().index.Next()}, command, true);
    while (!reply) reply = applier_.Continue();
    return *std::move(reply);
  }

  void OnSessionMoved(const SessionMove&) override {}
  void OnOverQuota(std::string_view) override {}
  void OnChanges(const Changes& changes) override {
    for (size_t i = 0; i < changes.size(); ++i) {
      children_.Follow(changes[i]);
      table_.Fire(changes[i]);
    }
  }
  void OnEvent(const Change&) override {}
  int64_t session() const override { return 5; }

  fuzz::Machine host_;
  const std::unique_ptr<mvcc::Store> store_ =
      mvcc::Store::Open(host_.env().executor,
                        mvcc::tables::Open(host_.env().files, "/store").value(), {})
          .value();
  membership::Cluster cluster_{ClusterId(1), *store_, {}};
  lease::Lessor lessor_{*store_};
  alarm::Alarms alarms_{*store_};
  const std::unique_ptr<Machine> machine_ = Machine::Open(*store_, lessor_, alarms_).value();
  apply::Applier applier_{*store_, cluster_, *machine_, NodeId(1), /*slice_keys=*/2};
  Reader reader_{*store_};
  ChildLists children_{ChildLists::Limits()};
  WatchTable table_{std::make_shared<frontend::SliceQueue>(host_.env().executor)};
  WatchTable::Set watches_{table_, *this};
};

}  // namespace cairn::zookeeper::jute_target
