// What a kernel may answer to a read that must not wait. None of it may look like a short file.
#include "src/store/mvcc/rocksdb/unwaiting_reads.h"

#include <gtest/gtest.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <deque>
#include <fstream>
#include <string>
#include <utility>

namespace cairn::mvcc::unwaiting_reads_test {
namespace {

// For each call of preadv2: how many bytes it reads at most, or minus its error.
std::deque<int> answers;

}  // namespace

// Takes the place of the C library's function in this program.
extern "C" ssize_t FakePreadv2(int fd, const iovec* parts, int, off_t at, int) __asm__("preadv2");
extern "C" ssize_t FakePreadv2(int fd, const iovec* parts, int, off_t at, int) {
  const int answer = answers.at(0);
  answers.pop_front();
  if (answer >= 0)
    return ::pread(fd, parts->iov_base, std::min<size_t>(parts->iov_len, answer), at);
  errno = -answer;
  return -1;
}

namespace {

TEST(UnwaitingReadsTest, ReadsEverythingOrSaysThatItWouldWait) {
  const std::string path = testing::TempDir() + "/unwaiting." + std::to_string(::getpid());
  std::ofstream(path) << "0123456789";
  std::unique_ptr<rocksdb::FSRandomAccessFile> file;
  ASSERT_TRUE(NewUnwaitingFileSystem()->NewRandomAccessFile(path, {}, &file, nullptr).ok());
  ::unlink(path.c_str());
  const auto read = [&](size_t bytes) {
    std::string scratch(bytes, '\0');
    rocksdb::Slice got;
    const rocksdb::IOStatus s = file->Read(2, bytes, {}, &got, scratch.data(), nullptr);
    return s.ok() ? got.ToString() : s.ToString();
  };
  const auto read_now = [&](std::deque<int> kernel) {
    answers = std::move(kernel);
    const NeverWait never_wait;
    const std::string got = read(6);
    EXPECT_TRUE(answers.empty());
    return never_wait.failed() ? "would wait" : got;
  };
  EXPECT_EQ(read_now({6}), "234567");
  EXPECT_EQ(read_now({2, -EINTR, 4}), "234567");
  EXPECT_EQ(read_now({-EAGAIN}), "would wait");
  EXPECT_EQ(read_now({2, -EAGAIN}), "would wait");
  EXPECT_EQ(read_now({0}), "would wait") << "Linux 5.9 and 5.10";
  EXPECT_EQ(read_now({2, 0}), "would wait");
  EXPECT_EQ(read(20), "23456789") << "a read that may wait finds the end";
  for (const int error : {EINVAL, EPERM, ENOMEM, EIO, EOPNOTSUPP}) {
    EXPECT_EQ(read_now({-error}), "234567") << "a plain read decides after error " << error;
  }
  EXPECT_EQ(read_now({}), "234567") << "what is not supported is not tried again";
}

}  // namespace
}  // namespace cairn::mvcc::unwaiting_reads_test
