// Threads, bad input and the C interface, with one real node. Groups are tested in
// src/library/node, and by tests/integration/library_test.py.
#include <gtest/gtest.h>

#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <ostream>
#include <thread>

#include "cairn/core.h"
#include "cairn/node.h"
#include "cairn/raft.h"
#include "cairn/tls.h"

namespace cairn::library_test {
namespace {

using testing::IsSubstring;

struct Tally final : StateMachine {
  std::string Apply(uint64_t, std::string_view command) override {
    if (command == "throw") throw std::runtime_error("as asked");
    return std::to_string(++count);
  }
  std::string Snapshot() override { return std::to_string(count); }
  void Restore(std::string_view snapshot) override { count = std::stoi(std::string(snapshot)); }
  int count = 0;
};

void ExpectFailure(const Reply& reply, Outcome outcome, const std::string& text) {
  EXPECT_EQ(reply.outcome, outcome) << reply.error;
  EXPECT_PRED_FORMAT2(IsSubstring, text, reply.error);
}

class Library : public testing::Test {
 protected:
  Library() {
    CHECK(mkdtemp(folder_.data()) != nullptr);
    options_ = {.id = 1,
                .directory = folder_ + "/data",
                .members = {{1, "unix:" + folder_ + "/socket"}},
                .request_timeout = std::chrono::minutes(3)};
  }
  ~Library() override {
    node_.Stop();
    std::filesystem::remove_all(folder_);
    cairn_buffer_free(out_);
  }
  std::string Out() const { return {cairn_buffer_data(out_), cairn_buffer_size(out_)}; }

  std::string folder_ = testing::TempDir() + "cairn-XXXXXX";
  NodeOptions options_;
  Tally tally_;
  Node node_;
  cairn_buffer* out_ = cairn_buffer_new();
};

TEST_F(Library, WrongOptionsAreNamed) {
  ExpectFailure(node_.Propose("x"), Outcome::kStopped, "not started");
  ExpectFailure(node_.Start({}, tally_), Outcome::kInvalid, "directory");
  for (const char* address : {"", "127.0.0.1", "127.0.0.1:0", "127.0.0.1:70000", "tcp://a:1"}) {
    options_.members[1] = address;
    ExpectFailure(node_.Start(options_, tally_), Outcome::kInvalid, "host:port");
  }
  options_.id = 2;
  ExpectFailure(node_.Start(options_, tally_), Outcome::kInvalid, "own id, 2");
}

TEST_F(Library, TheDirectoryIsLockedUntilTheStop) {
  ASSERT_EQ(node_.Start(options_, tally_).error, "");
  EXPECT_EQ(node_.Propose("").value, "1");
  EXPECT_EQ(node_.Propose(std::string(Node::kMaxCommandBytes, 'x')).value, "2");
  ExpectFailure(node_.Propose(std::string(Node::kMaxCommandBytes + 1, 'x')), Outcome::kInvalid,
                "at most");
  Tally again;
  ExpectFailure(Node().Start(options_, again), Outcome::kFailed, "in use by another node");
  node_.Stop();
  ExpectFailure(node_.Start(options_, again), Outcome::kInvalid, "only once");
  Node second;
  ASSERT_EQ(second.Start(options_, again).error, "");
  EXPECT_EQ(second.Read([&] { return again.Snapshot(); }).value, "2");
}

TEST_F(Library, CallbacksMayCallTheNodeAndEveryAcceptedCallEnds) {
  ASSERT_TRUE(node_.Start(options_, tally_).ok());
  int open = 0;
  const Reply read = node_.Read([&] {
    ExpectFailure(node_.Propose("x"), Outcome::kInvalid, "cannot wait for itself");
    EXPECT_EQ(node_.Info().leader, 1u);
    const std::string command(1 << 20, 'x');
    Reply begun;
    while ((begun = node_.Propose(command, [&](const Reply&) { --open; })).ok()) ++open;
    EXPECT_EQ(begun.outcome, Outcome::kBusy);
    node_.Stop();
    return std::to_string(open);
  });
  node_.Stop();
  EXPECT_EQ(read.value, "63");
  EXPECT_EQ(open, 0);
}

TEST_F(Library, ThreadsThatRaceWithTheStopGetTrueAnswers) {
  ASSERT_TRUE(node_.Start(options_, tally_).ok());
  std::atomic<int> done = 0, unknown = 0;
  std::vector<std::thread> threads(16);
  for (std::thread& thread : threads) {
    thread = std::thread([&] {
      Reply reply;
      while ((reply = node_.Propose("x")).ok()) {
        if (++done >= 300 && node_.Info().health.ok()) node_.Stop();
      }
      unknown += reply.outcome == Outcome::kUnknown;
    });
  }
  for (std::thread& thread : threads) thread.join();
  Tally again;
  Node second;
  ASSERT_TRUE(second.Start(options_, again).ok());
  const int count = std::stoi(second.Read([&] { return again.Snapshot(); }).value);
  EXPECT_GE(done, 300);
  EXPECT_GE(count, done);
  EXPECT_LE(count, done + unknown);
}

TEST_F(Library, AnExceptionFailsAReadButStopsApply) {
  Reply told;
  options_.on_change = [&](const NodeInfo& info) { told = info.health; };
  ASSERT_TRUE(node_.Start(options_, tally_).ok());
  ExpectFailure(node_.Read([&] { return tally_.Apply(0, "throw"); }), Outcome::kFailed, "as asked");
  EXPECT_EQ(node_.Propose("throw").outcome, Outcome::kUnknown);
  ExpectFailure(node_.ReadStale([] { return ""; }), Outcome::kStopped,
                "Apply has failed: as asked");
  node_.Stop();
  EXPECT_EQ(told.outcome, Outcome::kFailed);
  EXPECT_EQ(node_.Info().health.outcome, Outcome::kFailed);
}

TEST_F(Library, WrongCallsAndCertificatesAreNamed) {
  ExpectFailure(node_.Propose({.client = 1}, "x"), Outcome::kInvalid, "count from 1");
  ExpectFailure(node_.Propose({.timeout = std::chrono::seconds(-1)}, "x"), Outcome::kInvalid,
                "timeout");
  options_.tls = MakeTls({.cert_file = "a", .key_file = "b"});
  ExpectFailure(Node().Start(options_, tally_), Outcome::kInvalid, "needs all of");
  options_.tls = MakeTls({folder_ + "/absent", "b", "c"});
  ExpectFailure(node_.Start(options_, tally_), Outcome::kInvalid, "cert_file");
  ExpectFailure(node_.Propose("x"), Outcome::kStopped, "/absent");
}

// Its saver writes without an end, or throws.
struct Endless final : StreamingStateMachine {
  std::string Apply(uint64_t, std::string_view) override { return {}; }
  Saver Freeze() override {
    return [this](std::ostream& to) {
      if (throws) throw std::runtime_error("as asked");
      began.set_value();
      while (true) {
        to << std::string(4096, 'x');
        std::this_thread::sleep_for(std::chrono::milliseconds(1));  // spares the disk
      }
    };
  }
  void Load(std::istream&) override { ADD_FAILURE() << "no snapshot was finished"; }
  bool throws = false;
  std::promise<void> began;
};

TEST_F(Library, CommandsGoOnBesideASaverAndTheStopEndsIt) {
  Endless endless;
  Node first;
  ASSERT_TRUE(first.Start(options_, endless).ok());
  ASSERT_TRUE(first.Propose("x").ok());
  auto taken = std::async([&] { return first.TakeSnapshot(); });
  endless.began.get_future().wait();
  EXPECT_TRUE(first.Propose("y").ok());
  first.Stop();
  EXPECT_EQ(taken.get().outcome, Outcome::kStopped);

  endless.throws = true;
  Node second;
  ASSERT_TRUE(second.Start(options_, endless).ok());
  ASSERT_TRUE(second.Propose("z").ok());
  ExpectFailure(second.TakeSnapshot(), Outcome::kStopped, "saver of Freeze has failed: as asked");
}

TEST_F(Library, NodeInC) {
  const cairn_member self{1, options_.members[1].c_str(), 0};
  struct {
    cairn_node_options options;
    uint64_t later_field;
  } later{};
  cairn_node_options& options = later.options;
  options.id = 1;
  options.directory = options_.directory.c_str();
  options.members = &self;
  options.member_count = 1;
  options.request_timeout_ms = 180'000;
  options.apply = [](void*, uint64_t, const void* command, size_t size, cairn_buffer* answer) {
    cairn_buffer_append(answer, command, size);
    return 0;
  };
  options.snapshot = [](void*, cairn_buffer*) { return 0; };
  options.restore = [](void*, const void*, size_t) { return 0; };
  cairn_node* node = nullptr;
  EXPECT_EQ(cairn_node_start(&options, &node, nullptr), CAIRN_INVALID);
  options.struct_size = sizeof later;
  later.later_field = 1;
  EXPECT_EQ(cairn_node_start(&options, &node, out_), CAIRN_INVALID);
  EXPECT_PRED_FORMAT2(IsSubstring, "later version", Out());
  later.later_field = 0;
  options.release = [](void*, void*) {};
  EXPECT_EQ(cairn_node_start(&options, &node, out_), CAIRN_INVALID);
  EXPECT_PRED_FORMAT2(IsSubstring, "either snapshot and restore", Out());
  options.struct_size = 112;  // as in version 1.0, which ends before that field
  ASSERT_EQ(cairn_node_start(&options, &node, out_), CAIRN_OK) << Out();

  EXPECT_EQ(cairn_node_propose(node, "a\0b", 3, out_), CAIRN_OK);
  EXPECT_EQ(Out(), std::string("a\0b", 3));
  const cairn_done done = [](void* to, cairn_outcome outcome, const cairn_buffer* out) {
    static_cast<std::promise<std::string>*>(to)->set_value(std::to_string(outcome) + " " +
                                                           cairn_buffer_data(out));
  };
  const cairn_reader failing = [](void*, cairn_buffer*) { return 7; };
  std::promise<std::string> proposed, read;
  ASSERT_EQ(cairn_node_propose_async(node, "c", 1, done, &proposed, nullptr), CAIRN_OK);
  ASSERT_EQ(cairn_node_read_async(node, failing, done, &read, nullptr), CAIRN_OK);
  EXPECT_EQ(proposed.get_future().get(), "0 c");
  EXPECT_EQ(read.get_future().get(), "8 the reader has failed: it returned 7");

  cairn_call_options call{.struct_size = sizeof call, .client = 0, .number = 1, .timeout_ms = 0};
  ASSERT_EQ(cairn_node_new_client(node, &call.client, out_), CAIRN_OK) << Out();
  EXPECT_EQ(cairn_node_propose_with(node, &call, "d", 1, nullptr, nullptr, out_), CAIRN_OK);
  std::promise<std::string> repeated;
  ASSERT_EQ(cairn_node_propose_with(node, &call, "e", 1, done, &repeated, out_), CAIRN_OK);
  EXPECT_EQ(repeated.get_future().get(), "0 d");

  const std::string absent = "unix:" + folder_ + "/absent";
  EXPECT_EQ(cairn_node_add_learner(node, 2, absent.c_str(), out_), CAIRN_OK) << Out();
  std::string last;
  const cairn_observer note_last = [](void* to, const cairn_node_info* info) {
    *static_cast<std::string*>(to) = info->members[info->member_count - 1].address;
  };
  cairn_node_inspect(node, note_last, &last);
  EXPECT_EQ(last, absent);
  EXPECT_EQ(cairn_node_change_address(node, 2, "no port", out_), CAIRN_INVALID);
  EXPECT_EQ(cairn_node_change_address(node, 2, (absent + "2").c_str(), out_), CAIRN_OK) << Out();
  cairn_node_inspect(node, note_last, &last);
  EXPECT_EQ(last, absent + "2");
  EXPECT_EQ(cairn_node_transfer_leadership(node, 2, out_), CAIRN_REFUSED);
  EXPECT_EQ(cairn_node_remove(node, 2, out_), CAIRN_OK) << Out();
  EXPECT_EQ(cairn_node_promote(node, 2, out_), CAIRN_REFUSED);
  cairn_node_stop(node);
  EXPECT_EQ(cairn_node_read_stale(node, failing, nullptr, out_), CAIRN_STOPPED);
  cairn_node_free(node);
}

// examples/c/three_cores.c takes the paths that succeed.
TEST_F(Library, CoreInCRefusesWrongInput) {
  cairn_core_options options{};
  cairn_core* core = nullptr;
  const auto expect_invalid = [&](const char* text) {
    EXPECT_EQ(cairn_core_new(&options, &core, out_), CAIRN_INVALID);
    EXPECT_PRED_FORMAT2(IsSubstring, text, Out());
  };
  expect_invalid("struct_size");
  options.struct_size = sizeof options;
  expect_invalid("not an id");
  options.id = 1;
  expect_invalid("needs a voter");
  options.conf = {2, 0, {2, 1}, {CAIRN_VOTER, CAIRN_VOTER}};
  const cairn_entry entry{{3, 8}, CAIRN_ENTRY_COMMAND, nullptr, 0};
  options.entries = &entry;
  options.entry_count = 1;
  expect_invalid("without a gap");
  options.base = {2, 7};
  expect_invalid("applied");
  options.applied = 7;
  expect_invalid("hard_state");
  options.hard_state.term = 3;
  ASSERT_EQ(cairn_core_new(&options, &core, out_), CAIRN_OK);
  EXPECT_EQ(cairn_core_inspect(core)->last_index, 8u);
  cairn_entry_id id;
  EXPECT_EQ(cairn_core_propose(core, "x", 1, &id, out_), CAIRN_REFUSED);
  EXPECT_EQ(cairn_core_receive(core, "nonsense", 8, out_), CAIRN_INVALID);
  EXPECT_EQ(cairn_entry_conf(&entry, &options.conf, out_), CAIRN_INVALID);
  cairn_core_read(core, 5);
  const cairn_ready* ready = cairn_core_ready(core);
  ASSERT_EQ(ready->dropped_read_count, 1u);
  EXPECT_EQ(ready->dropped_reads[0], 5u);
  cairn_core_free(core);
}

}  // namespace
}  // namespace cairn::library_test
