// What `cairn volume import` asks of the library, through sqlite3_file_control. Each fills a uint64_t.
#pragma once

namespace cairn::volumes {

inline constexpr int kGetCommitId = 0x43616901;      // of the snapshot
inline constexpr int kReserveCommitId = 0x43616902;  // of the connection's next commit

}  // namespace cairn::volumes
