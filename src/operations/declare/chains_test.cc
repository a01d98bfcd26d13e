#include "src/operations/declare/chains.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <optional>

namespace cairn::declare::chains_test {
namespace {

using testing::ElementsAre;
using testing::Key;

class ChainsTest : public testing::Test {
 protected:
  static Link Named(const std::string& path, bool hashes = false) {
    return {path, "", [](const Result<std::string>& answer) { return answer.status(); }, hashes};
  }
  void Start() {
    StartChains(
        chains_, [this](const Link& link, auto reply) { under_way_[link.path] = std::move(reply); },
        [this](const Status& s) { end_ = s; });
  }
  void Answer(const std::string& path, const Result<std::string>& answer = std::string()) {
    ASSERT_TRUE(under_way_.contains(path));
    under_way_.extract(path).mapped()(answer);
  }

  std::vector<Chain> chains_;
  std::map<std::string, std::function<void(const Result<std::string>&)>> under_way_;
  std::optional<Status> end_;
};

TEST_F(ChainsTest, ChainsRunSideBySideAndEachKeepsItsOrder) {
  chains_ = {{Named("a1"), Named("a2")}, {Named("b1"), Named("b2")}};
  Start();
  EXPECT_THAT(under_way_, ElementsAre(Key("a1"), Key("b1")));
  Answer("b1");
  EXPECT_THAT(under_way_, ElementsAre(Key("a1"), Key("b2")));
  Answer("b2");
  Answer("a1");
  EXPECT_FALSE(end_);
  Answer("a2");
  EXPECT_TRUE(end_ && end_->ok());
}

TEST_F(ChainsTest, AFailureBeginsNothingMoreButAwaitsWhatIsUnderWay) {
  chains_ = {{Named("a1"), Named("a2")}, {Named("b1"), Named("b2")}};
  Start();
  Answer("a1", Status(StatusCode::kUnavailable, "down"));
  EXPECT_FALSE(end_);
  Answer("b1");
  EXPECT_TRUE(under_way_.empty());
  EXPECT_EQ(end_.value_or(OkStatus()).message(), "down");
}

TEST_F(ChainsTest, CallsAndHashesUnderWayAreBounded) {
  for (size_t i = 0; i < 4 * kMostCallsAtOnce; ++i)
    chains_.push_back({Named(std::to_string(i), /*hashes=*/i % 2 == 0)});
  Start();
  EXPECT_EQ(under_way_.size(), kMostCallsAtOnce + kMostHashesAtOnce);
  size_t answered = 0;
  for (; !under_way_.empty(); ++answered) Answer(std::string(under_way_.begin()->first));
  EXPECT_EQ(answered, chains_.size());
  EXPECT_TRUE(end_);
}

}  // namespace
}  // namespace cairn::declare::chains_test
