#include "src/services/sharding/reshard/chunks.h"

#include <gtest/gtest.h>

#include <map>

#include "src/services/sharding/state/import.h"

namespace cairn::sharding::reshard::chunks_test {

// Each letter of a text is a key that its revision deletes. That takes four bytes.
std::string VersionsOf(const std::map<int64_t, std::string>& revisions) {
  std::string versions;
  for (const auto& [revision, keys] : revisions) {
    for (const char& key : keys) AppendVersion({{{&key, 1}, {}}, true, {revision}}, &versions);
  }
  return versions;
}

std::string Shown(const std::deque<Chunk>& chunks) {
  std::string shown;
  for (const Chunk& chunk : chunks) {
    shown += std::to_string(chunk.after) + "-" + std::to_string(chunk.through) + "/" +
             std::to_string(chunk.kept) + ":";
    for (WireReader from(chunk.versions); !from.rest().empty();) shown += ReadVersion(from).kv.key;
    shown += " ";
  }
  return shown;
}

TEST(Chunks, AShardGetsItsNewVersionsAndTheEndOfThePiece) {
  const std::string versions = VersionsOf({{2, "b"}, {4, "abz"}, {7, "c"}});
  EXPECT_EQ(Shown(Cut(versions, {"b", "m"}, 2, 9, 100)), "2-9/0:bc ");
  EXPECT_EQ(Shown(Cut(versions, {"m", "n"}, 1, 9, 100)), "1-9/0: ");
}

TEST(Chunks, ALargeRevisionIsCutInTheSameWayWhereverThePieceBegins) {
  const std::string versions = VersionsOf({{3, "a"}, {6, "abcde"}, {8, "f"}});
  const std::string large = "5-0/0:ab 5-0/1:cd 5-6/2:e ";
  EXPECT_EQ(Shown(Cut(versions, {}, 1, 9, 8)), "1-5/0:a " + large + "6-9/0:f ");
  EXPECT_EQ(Shown(Cut(versions, {}, 3, 9, 8)), "3-5/0: " + large + "6-9/0:f ");
  EXPECT_EQ(Shown(Cut(VersionsOf({{6, "abcde"}}), {}, 5, 6, 8)), large);
}

}  // namespace cairn::sharding::reshard::chunks_test
