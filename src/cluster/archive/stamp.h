// A *stamp* describes the state of a store that a repository has. The member gives it with the last
// piece, and gets it back with the next backup. Only members read it.
#pragma once

#include <cstdint>

#include "src/base/fields.h"
#include "src/cluster/version/version.h"
#include "src/store/mvcc/files/change_journal.h"

namespace cairn::archive {

// From this version on, stores have journals of changes, and repositories have links.
inline constexpr version::Version kBackupChains = version::kSixth;

struct Stamp {
  // A store of this size is one node in a repository, so a link would save nothing.
  static constexpr uint64_t kLeastBaseBytes = 16 << 10;
  // The size of small files says little about their contents.
  static constexpr uint64_t kLeastShrunkBytes = 4 << 20;

  // A new base bounds the time of a restore, and the dead data in the repository. It costs at most
  // about twice what was written or removed since the last one.
  bool WantsNewBase(uint64_t files_bytes) const {
    return link_bytes + kLeastBaseBytes > base_bytes ||
           most_files_bytes > 2 * files_bytes + kLeastShrunkBytes;
  }

  uint64_t identity = 0, group = 0;
  uint64_t life = 0;  // of the process that has given it; this proves the state if there is no mark
  mvcc::Moment moment;
  uint64_t mark = 0, line = 0, number = 0;  // as in mvcc::ChangeMark; 0 means no mark
  // Since the last base:
  uint64_t base_bytes = 0, link_bytes = 0;  // of the pieces
  uint64_t most_files_bytes = 0;
};
void Fields(auto& io, Is<Stamp> auto& v) {
  io(codec::Fixed(v.identity), v.group, codec::Fixed(v.life), v.moment, codec::Fixed(v.mark),
     codec::Fixed(v.line), v.number, v.base_bytes, v.link_bytes, v.most_files_bytes);
}

}  // namespace cairn::archive
