// Runs the targets on their seeds and on what the fuzzer has found, without libFuzzer.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iostream>
#include <iterator>

#include "fuzz/target.h"

namespace cairn::fuzz {
namespace {

// A fault stops the process, so the input is named before it runs.
void Replay(const Target& target, const std::string& name, std::string_view input) {
  std::cout << name << std::endl;
  // Nothing follows the copy, so that the address sanitizer sees a read beyond its end.
  const std::vector<char> copy(input.begin(), input.end());
  target.read({copy.data(), copy.size()});
}

TEST(Fuzz, Seeds) {
  ASSERT_FALSE(Targets().empty());
  for (const auto& [name, target] : Targets()) {
    int number = 0;
    for (const std::string& seed : target.seeds()) {
      const std::string shown = name + ", seed " + std::to_string(++number);
      Replay(target, shown, seed);
      Replay(target, shown + ", first half", seed.substr(0, seed.size() / 2));
    }
    EXPECT_GT(number, 0) << name;
  }
}

TEST(Fuzz, Findings) {
  int replayed = 0;
  for (const auto& folder : std::filesystem::directory_iterator("fuzz/findings")) {
    for (const auto& finding : std::filesystem::directory_iterator(folder)) {
      const auto target = Targets().find(folder.path().filename());
      ASSERT_TRUE(target != Targets().end()) << "no target reads " << finding.path();
      std::ifstream file(finding.path(), std::ios::binary);
      ASSERT_TRUE(file.is_open()) << finding.path();
      Replay(target->second, finding.path(), std::string(std::istreambuf_iterator(file), {}));
      ++replayed;
    }
  }
  EXPECT_GT(replayed, 0);
}

}  // namespace
}  // namespace cairn::fuzz
