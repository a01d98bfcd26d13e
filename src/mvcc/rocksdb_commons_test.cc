// What one more database costs.
#include <sys/stat.h>

#include "src/mvcc/rocksdb_files_harness.h"

namespace cairn::mvcc::rocksdb_commons_test {
namespace {

namespace fs = std::filesystem;

class RocksDbCommonsTest : public RocksDbTest {
 protected:
  int Descriptors() const {
    int count = 0;
    for (const auto& fd : fs::directory_iterator("/proc/self/fd")) {
      std::error_code closed;
      count += fs::read_symlink(fd, closed).string().starts_with(fs::canonical(folder_).string())
                   ? 1
                   : 0;
    }
    return count;
  }
};

TEST_F(RocksDbCommonsTest, ASmallDatabaseTakesLittleDisk) {
  Open({});
  Put(0, 1, 10, "a");
  Open({});
  int64_t bytes = 0;
  for (const auto& file : fs::recursive_directory_iterator(folder_)) {
    struct stat facts {};
    if (::stat(file.path().c_str(), &facts) == 0) bytes += facts.st_blocks * 512;
  }
  EXPECT_LT(bytes, 512 << 10);
}

TEST_F(RocksDbCommonsTest, TablesBeyondTheDescriptorsAreStillRead) {
  const RocksDbOptions options = Shared({}, /*table_descriptors=*/2);
  Open(options);
  const int without_tables = Descriptors();
  EXPECT_LE(without_tables, 4);
  for (uint64_t i = 0; i < 4; ++i) Put(i, 4, 100, std::to_string(i));
  Open(options);  // the closed one has returned its descriptors
  for (uint64_t i = 0; i < 100; ++i) EXPECT_EQ(Latest(i), std::to_string(i % 4));
  EXPECT_EQ(Descriptors(), without_tables + 2);
}

}  // namespace
}  // namespace cairn::mvcc::rocksdb_commons_test
