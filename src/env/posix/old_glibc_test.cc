// This program is linked like the portable binary, so its unwinder calls our _dl_find_object.
#include <dlfcn.h>
#include <gtest/gtest.h>

#include <array>
#include <cstdint>
#include <cstdlib>
#include <set>
#include <stdexcept>
#include <string>
#include <vector>

namespace cairn::env::posix::old_glibc_test {

// Older headers do not declare them.
void RandomBytes(void* to, size_t size) __asm__("arc4random_buf");
uint32_t RandomNumber() __asm__("arc4random");

TEST(OldGlibc, ExceptionsUnwindThroughOurCodeAndThroughGlibc) {
  EXPECT_THROW((void)std::stoi("no number"), std::invalid_argument);
  std::array<int, 2> numbers = {2, 1};
  const auto compare = [](const void*, const void*) -> int { throw std::runtime_error("no"); };
  // A call by its name would tell the compiler that it may not throw.
  void (*volatile sort)(void*, size_t, size_t, int (*)(const void*, const void*)) = std::qsort;
  EXPECT_THROW(sort(numbers.data(), numbers.size(), sizeof(int), compare), std::runtime_error);
}

#ifdef DLFO_EH_SEGMENT_TYPE
TEST(OldGlibc, ItFindsTheSameTablesAsGlibc) {
  const auto glibcs =
      reinterpret_cast<decltype(&::_dl_find_object)>(::dlsym(RTLD_NEXT, "_dl_find_object"));
  ASSERT_NE(glibcs, nullptr);
  ASSERT_NE(glibcs, &::_dl_find_object);
  int on_stack = 0;
  for (void* address : {reinterpret_cast<void*>(&RandomNumber), ::dlsym(RTLD_NEXT, "qsort"),
                        reinterpret_cast<void*>(glibcs), static_cast<void*>(&on_stack)}) {
    dl_find_object ours{}, theirs{};
    EXPECT_EQ(::_dl_find_object(address, &ours), glibcs(address, &theirs));
    EXPECT_EQ(ours.dlfo_eh_frame, theirs.dlfo_eh_frame);
  }
}
#endif

TEST(OldGlibc, RandomBytesFillTheBufferAndNoMore) {
  std::vector<uint64_t> words(1002, 0);
  RandomBytes(&words[1], 1000 * sizeof(uint64_t));
  EXPECT_EQ(words.front() | words.back(), 0u);
  EXPECT_EQ(std::set(words.begin(), words.end()).size(), 1001u);
  EXPECT_GT(std::set({RandomNumber(), RandomNumber(), RandomNumber(), RandomNumber()}).size(), 2u);
}

}  // namespace cairn::env::posix::old_glibc_test
