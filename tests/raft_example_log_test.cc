// Tests what the log of the Raft example refuses. A refusal ends the process, so the example itself
// cannot show it.
#include <gtest/gtest.h>

#define main RunExample
#include "examples/raft/replicated_map.cc"
#undef main

namespace {

struct RaftExampleLog : testing::Test {
  RaftExampleLog() {
    Must(::mkdtemp(folder.data()) != nullptr, "mkdtemp " + folder);
    State first;
    first.at.conf.voters = {NodeId(1)};
    Log::Create(path(), first);
  }
  ~RaftExampleLog() override { std::filesystem::remove_all(folder); }

  std::string path() const { return folder + "/1"; }

  std::string folder = testing::TempDir() + "raft_example.XXXXXX";
};

TEST_F(RaftExampleLog, IsNotCreatedOverAnotherOne) {
  EXPECT_EXIT(Log::Create(path(), State()), testing::ExitedWithCode(1), "exists already");
}

TEST_F(RaftExampleLog, HasOneUser) {
  const Log log(path());
  EXPECT_EXIT(Log second(path()), testing::ExitedWithCode(1), "is in use");
}

TEST_F(RaftExampleLog, CutsATornEndButRefusesDamageBeforeAWholeRecord) {
  const auto second_record = static_cast<std::streamoff>(std::filesystem::file_size(path()));
  raft::Persist write;
  write.hard_state.emplace();
  for (uint64_t term = 1; term <= 3; ++term) {
    write.hard_state->term = Term(term);
    Log(path()).Write(write, State());
  }
  std::filesystem::resize_file(path(), std::filesystem::file_size(path()) - 1);
  EXPECT_EQ(Log(path()).Restored().hard_state.term, Term(2));

  std::fstream(path()).seekp(second_record + 4).put('\x7f');  // its length
  EXPECT_EXIT(Log damaged(path()), testing::ExitedWithCode(1), "is damaged");
}

}  // namespace
